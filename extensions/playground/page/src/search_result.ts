// The result of the latest search, above the verdict of the run.

import { byId, el } from "../../../../viz/page/src/dom.ts";
import { withCode } from "../../../../viz/page/src/panel.ts";
import type { Result } from "./replies.ts";

const HEADLINES: Record<string, string> = {
  pass: "The search passed",
  inconclusive: "The search is inconclusive",
};

/** Shows the result of a search. Without one, it notes that a passing run of the user's code says little. */
export function showSearchResult(result: Result<"search"> | null, isUntested = false): void {
  const section = byId("search-result");
  section.hidden = !result && !isUntested;
  section.className = result?.verdict ?? "hint";
  if (!result)
    return section.replaceChildren(
      el(
        "p",
        {},
        "This is only one run. “Find a failure” tries up to 1,000 others, with random faults.",
      ),
    );
  const details = [result.details, result.findings].filter(Boolean).join("\n").trim();
  section.replaceChildren(
    el(
      "p",
      {},
      el("b", {}, `${HEADLINES[result.verdict] ?? "The search found a failure"}: `),
      ...withCode(result.reason),
    ),
    details &&
      el(
        "details",
        { open: result.verdict === "inconclusive" },
        el("summary", {}, "Details"),
        el("p", {}, details),
      ),
  );
}
