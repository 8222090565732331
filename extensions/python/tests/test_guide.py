"""Saves the files of the guide, runs its commands, and checks its types."""

import re

import pytest

LATE = """
    from stormglass import Multicast

    class Late(Multicast):
        async def start(self) -> None:
            await self.sleep(1)

        async def multicast(self, payload: str) -> None:
            await self.sleep(1)
"""


@pytest.mark.parametrize("page", ["python.md", "scripted-tests.md", "upgrades.md"])
def test_commands(project, repository, monkeypatch, page):
    text, count = (repository / "docs" / page).read_text(encoding="utf-8"), 0
    for before, language, block in re.findall(r"([^\n]*)\n\n```(\w+)\n(.*?)```", text, re.DOTALL):
        if language == "sh":
            for line in block.splitlines():
                command, _, remark = line.partition("   # ")
                project.run(command, {"fails": 1, "raises an exception": 5}.get(remark, 0))
                count += 1
        elif language in ("text", "rust"):
            continue
        elif (project.path / (name := re.findall("`([^`]+)`:$", before)[0])).exists():
            assert block in (project.path / name).read_text()
        else:
            project.write(name, block)
    assert count > 0
    project.write("late.py", LATE)
    monkeypatch.setenv("MYPYPATH", str(repository / "extensions/python"))
    files = " ".join(it.relative_to(project.path).as_posix() for it in project.path.rglob("*.py"))
    project.run(f"python -m mypy --cache-dir=.cache {files}")


def test_the_tests_of_the_template_pass(project):
    project.run("stormglass new node relay")
    project.run("pytest relay", 0, "2 passed")
    project.write("lazy.py", (project.path / "relay/node.py").read_text().replace("relay = True", "relay = False"))
    project.run("pytest relay --stormglass-node lazy.py", 1, "agreement")
