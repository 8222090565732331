// The list of exercises, built-in scenarios and drafts.

import { byId, el } from "../../../../viz/page/src/dom.ts";
import { withCode } from "../../../../viz/page/src/panel.ts";
import { draftName, drafts, openBuiltIn, restore } from "./address.ts";
import { call, isLive } from "./backend.ts";
import { exercises, findExercise } from "./exercises.ts";
import type { Project } from "./project.ts";

interface Entry {
  topic: string;
  title: string;
  summary: string;
  load(): Promise<Project>;
}

async function listEntries(): Promise<Entry[]> {
  const tasks = exercises.map(({ name, title, summary = "" }) => ({
    topic: "exercises in Python",
    title,
    summary,
    load: () => openBuiltIn(name),
  }));
  const scenarios = (await call("gallery", {})).map(({ name, topic, summary }) => ({
    topic,
    title: name,
    summary,
    load: () => openBuiltIn(name),
  }));
  const edited = drafts().map((draft) => ({
    topic: "your edits",
    title: findExercise(`${draftName(draft)}.ron`)?.title ?? draftName(draft),
    summary: `${draft.link ? "From a link, edited" : "Edited"} ${new Date(draft.time).toLocaleString()}`,
    load: () => restore(draft),
  }));
  const isFeatured = (it: Entry) => it.topic === scenarios[0].topic;
  return [
    // The command runs no code from the page, so an exercise could not be solved.
    ...(isLive ? [] : tasks),
    ...scenarios.filter(isFeatured),
    ...edited,
    ...scenarios.filter((it) => !isFeatured(it)),
  ];
}

/** Opens the gallery. `open` receives the chosen project. */
export async function showGallery(open: (project: Promise<Project>) => void): Promise<void> {
  const [all, dialog, filter] = [
    await listEntries(),
    byId<HTMLDialogElement>("gallery"),
    byId<HTMLInputElement>("filter"),
  ];
  const render = () => {
    const matches = all.filter((it) =>
      `${it.topic} ${it.title} ${it.summary}`.toLowerCase().includes(filter.value.toLowerCase()),
    );
    byId("scenarios").replaceChildren(
      ...matches.flatMap(({ topic, title, summary, load }, index) => {
        const click = () => {
          dialog.close();
          open(load());
        };
        const button = el(
          "button",
          { type: "button", on: { click } },
          el("b", {}, title),
          el("small", {}, ...withCode(summary)),
        );
        return topic === matches[index - 1]?.topic ? [button] : [el("h3", {}, topic), button];
      }),
    );
  };
  filter.oninput = render;
  filter.onkeydown = (key) => {
    if (key.key !== "Enter") return;
    key.preventDefault();
    byId("scenarios").querySelector("button")?.click();
  };
  filter.value = "";
  render();
  dialog.showModal();
}
