"""The mdBook preprocessor that makes the guide self-contained.

It follows the links from the guide to the rest of the repository, and adds a page under `repository/` for each file and
directory that it reaches. `.ci/guide` copies the pictures.

Protocol: https://rust-lang.github.io/mdBook/for_developers/preprocessors.html
"""

import json
import posixpath
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).resolve().parents[2]
PICTURES = {".gif", ".png", ".svg"}
# The highlight.js language of each extension. In a `rust` block, unlike an `rs` block, mdBook hides lines with `# `.
LANGUAGES = {f".{name}": name for name in ["go", "js", "json", "py", "ron", "rs", "sh", "toml", "ts", "yml"]}
# Code is matched too, so that text in it is never taken for a link.
MARKDOWN = re.compile(
    r"^(?P<fence>`{3,})(?P<info>[^`\n]*)\n(?P<code>.*?)^(?P=fence)$"
    r"|(?P<ticks>`+).+?(?P=ticks)"
    r"|\]\((?P<path>[^\s():#]+)(?P<fragment>#[^\s()]*)?\)",
    re.MULTILINE | re.DOTALL,
)


def chapters(items):
    """Yields the chapters of a book that have a source file."""
    for item in items:
        if isinstance(item, dict) and (chapter := item.get("Chapter")):
            if chapter["source_path"]:
                yield chapter
            yield from chapters(chapter["sub_items"])


def list_directories():
    """Returns the paths of the entries of each directory that Git tracks."""
    directories = defaultdict(set)
    for file in subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, encoding="utf-8").split("\0")[:-1]:
        path = PurePosixPath(file)
        for entry in [path, *path.parents[:-1]]:
            directories[entry.parent].add(entry)
    return dict(directories)


class Site:
    """The pages of the site. A source is the path of a file or directory, relative to the repository."""

    def __init__(self, guide):
        """Starts with the chapters of the guide, by source."""
        self.guide = guide
        self.directories = list_directories()
        self.files = set().union(*self.directories.values()) - self.directories.keys()
        self.linked = []

    def location(self, source):
        """Returns the path of a source in the book."""
        if source in self.guide:
            return self.guide[source]["path"]
        # GitHub Pages omits names that start with a dot.
        path = f"repository/{source}".replace("/.", "/_")
        if source in self.directories:
            return f"{path}/index.md"
        return path if source.suffix in {".md", *PICTURES} else f"{path}.md"

    def link(self, source, target):
        """Returns the relative link from one source to another, and schedules the target's page."""
        if target not in self.guide and target.suffix not in PICTURES and target not in self.linked:
            self.linked.append(target)
        return posixpath.relpath(self.location(target), posixpath.dirname(self.location(source)) or ".")

    def convert(self, source, text):
        """Returns the Markdown of a source with the site's links."""
        directory = source if source in self.directories else source.parent

        def replace(match):
            if match["path"]:
                target = PurePosixPath(posixpath.normpath(directory / match["path"]))
                if target not in self.files and target not in self.directories:
                    sys.exit(f"error: {source} links to {match['path']}, which Git does not track")
                return f"]({self.link(source, target)}{match['fragment'] or ''})"
            if match["info"] == "console,ignore":
                return f"{match['fence']}console\n{match['code']}{match['fence']}"
            return match[0]

        return MARKDOWN.sub(replace, text)

    def directory_page(self, source):
        """Returns a directory's README, if it has one, and the list of its entries."""
        entries = sorted(self.directories[source], key=lambda entry: (entry in self.files, entry))
        readme = source / "README.md"
        listing = "".join(
            f"- [`{entry.name}{'' if entry in self.files else '/'}`]({self.link(source, entry)})\n"
            for entry in entries
            if entry != readme
        )
        if readme not in entries:
            return f"# `{source.name}/`\n\n{listing}"
        text = self.convert(source, (ROOT / readme).read_text(encoding="utf-8"))
        return f"{text}\n## Files\n\n{listing}" if listing else text

    def file_page(self, source):
        """Returns a Markdown file as a page, and any other text file as a code block."""
        try:
            text = (ROOT / source).read_text(encoding="utf-8")
        except UnicodeDecodeError:
            return f"# `{source.name}`\n\nThis is a binary file. It is available in the repository.\n"
        if source.suffix == ".md":
            return self.convert(source, text)
        fence = "`" + max(["``", *re.findall("`+", text)], key=len)
        return f"# `{source.name}`\n\n{fence}{LANGUAGES.get(source.suffix, 'text')}\n{text.rstrip()}\n{fence}\n"

    def chapter(self, source):
        """Returns the mdBook chapter of a source outside the guide."""
        page = self.directory_page(source) if source in self.directories else self.file_page(source)
        return {
            "name": str(source),
            "content": f"In the repository: `{source}`\n\n{page}",
            "path": self.location(source),
            "source_path": self.location(source),
            "sub_items": [],
            "parent_names": [],
        }


def main():
    """Reads the book from standard input, and writes the extended book to standard output."""
    _, book = json.load(sys.stdin.buffer)
    site = Site({PurePosixPath("docs", chapter["source_path"]): chapter for chapter in chapters(book["items"])})
    for source, chapter in site.guide.items():
        chapter["content"] = site.convert(source, chapter["content"])
    # The list grows during the loop, because these pages have links too.
    for source in site.linked:
        book["items"].append({"Chapter": site.chapter(source)})
    json.dump(book, sys.stdout)


# mdBook first runs `supports RENDERER`, and takes exit code 0 as a yes.
if __name__ == "__main__" and sys.argv[1:2] != ["supports"]:
    main()
