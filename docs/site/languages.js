// Highlights RON, which highlight.js lacks, and console blocks, in which its own grammar takes the
// `>` of a report for a prompt.

hljs.registerLanguage("ron", () => ({
  keywords: { literal: "true false" },
  contains: [
    hljs.C_LINE_COMMENT_MODE,
    hljs.C_BLOCK_COMMENT_MODE,
    { className: "string", begin: /r#"/, end: /"#/ },
    { className: "string", begin: /"/, end: /"/, contains: [hljs.BACKSLASH_ESCAPE] },
    { className: "attr", begin: /\b[a-z_]\w*(?=:)/ },
    { className: "title", begin: /\b[A-Z]\w*/ },
    { className: "number", begin: /-?\b\d[\w.]*/ },
  ],
}));

hljs.registerLanguage("console", () => ({
  contains: [
    { className: "strong", begin: /^\$ .*/ },
    { className: "comment", begin: /^(\.\.\.|\(exit code \d+\))$/ },
    { className: "string", begin: /^(✔|PASS\b)/ },
    { className: "attr", begin: /^(✘|FAIL\b)/ },
  ],
}));

// mdBook has highlighted the page before it loads this file.
for (const block of document.querySelectorAll("code.language-ron, code.language-console")) {
  block.textContent = block.textContent;
  hljs.highlightBlock(block);
}
