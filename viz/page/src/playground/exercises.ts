// The exercises of `playground/exercises`, and the task above the editor.

import { byId, el } from "../dom.ts";
import { withCode } from "../panel.ts";
import { type Project, hasCode, newProject } from "./project.ts";

/** The entries of `index.json` with their files. The first one is the template of “Write your own”. */
declare const EXERCISES: {
  name: string;
  title: string;
  summary: string;
  task: string;
  text: string;
  files: Record<string, string>;
}[];

/** The exercises. `start` returns the initial project. */
export const exercises = EXERCISES.map(({ text, files, ...rest }) => ({
  ...rest,
  start: () => newProject({ path: `${rest.name}.ron`, variant: null, text }, files),
}));

/** Returns the exercise whose scenario has this path. */
export function findExercise(path: string) {
  return exercises.find((it) => `${it.name}.ron` === path);
}

/** Shows the task of a project, if it is an exercise. `restart` receives its initial project, and `open` the name of the next one. */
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
  byId("task-title").textContent = exercise.title;
  byId("task-text").replaceChildren(...withCode(exercise.task));
  byId("task-actions").replaceChildren(
    button("start-over", "Start over", () => restart(exercise.start())),
    next
      ? button(
          "next-exercise",
          `${exercise === exercises[0] ? "Exercise" : "Next"}: ${next.title} ›`,
          () => open(next.name),
        )
      : "",
  );
}
