// The starters and exercises of `extensions/playground/exercises`, and the task above the editor.

import { byId, el } from "../../../../viz/page/src/dom.ts";
import { withCode } from "../../../../viz/page/src/panel.ts";
import { type Project, hasCode, newProject } from "./project.ts";

/** The entries of `index.json` with their files. A starter has a `port`, and an exercise has a `summary`. */
declare const EXERCISES: {
  name: string;
  title: string;
  port?: string;
  summary?: string;
  task: string;
  text: string;
  files: Record<string, string>;
}[];

/** All entries. `start` returns the initial project. */
const entries = EXERCISES.map(({ text, files, ...rest }) => ({
  ...rest,
  start: () => newProject({ path: `${rest.name}.ron`, variant: null, text }, files),
}));

/** The templates of “Write your own”, one for each Python port. */
export const starters = entries.filter((it) => it.port);
/** The exercises, in the order in which to solve them. */
export const exercises = entries.filter((it) => !it.port);

/** Returns the starter or exercise whose scenario has this path. */
export function findExercise(path: string) {
  return entries.find((it) => `${it.name}.ron` === path);
}

/** Shows the task of a project, if it is an exercise. `restart` receives its initial project, and `open` the name of another one. */
export function showTask(
  project: Project,
  restart: (initial: Project) => void,
  open: (name: string) => void,
): void {
  const exercise = hasCode(project) ? findExercise(project.path) : undefined;
  byId("task").hidden = !exercise;
  if (!exercise) return;
  const next = exercises[exercises.indexOf(exercise) + 1];
  const button = (id: string, label: string, click: () => void) =>
    el("button", { id, type: "button", class: "copy", on: { click } }, label);
  const port = byId<HTMLSelectElement>("port");
  port.replaceChildren(...starters.map((it) => new Option(it.port, it.name)));
  port.value = exercise.name;
  port.onchange = () => open(port.value);
  byId("starters").hidden = !exercise.port;
  byId("task-title").textContent = exercise.title;
  byId("task-text").replaceChildren(...withCode(exercise.task));
  byId("task-actions").replaceChildren(
    button("start-over", "Start over", () => restart(exercise.start())),
    next
      ? button("next-exercise", `${exercise.port ? "Exercise" : "Next"}: ${next.title} ›`, () =>
          open(next.name),
        )
      : "",
  );
}
