// The contents of the editor.

/** A scenario, as the backend reads it. Data files are relative to `path`. */
export interface ScenarioDocument {
  path: string;
  variant: string | null;
  text: string;
}

/** A link that has brought someone else's code. Each opened link is a separate object, and gets a separate interpreter. */
export interface ReceivedLink {
  isApproved: boolean;
}

/** A scenario with its code. */
export interface Project extends ScenarioDocument {
  /** The Python files by their paths, which are relative to the scenario. */
  files: Record<string, string>;
  /** The origin of the files, unless they are built in or the user has written them. */
  link: ReceivedLink | null;
  /** The scenario that was searched, if `text` comes from its minimized failure. `isEdited` means that `text` has changed since. */
  original: (Omit<ScenarioDocument, "path"> & { isEdited: boolean }) | null;
  /** The key under which edits are saved. Each opened project has a new one, so it overwrites no earlier edits. */
  draftId: string;
}

/** Returns a new project. */
export function newProject(document: ScenarioDocument, files: Project["files"] = {}): Project {
  return {
    ...document,
    files,
    link: null,
    original: null,
    draftId: Math.random().toString(36).slice(2),
  };
}

/** Returns whether a project has Python files. */
export function hasCode({ files }: Project): boolean {
  return Object.keys(files).length > 0;
}

/** Returns whether a scenario may name the protocol `Python`. Only the sandbox and the native command know that protocol. */
export function mentionsPython(project: Project): boolean {
  return (hasCode(project) ? /\bPython\b/ : /\bPython\s*\(/).test(project.text);
}

/** Returns whether a path names a Python file inside the scenario's directory. */
export function isFileName(path: string): boolean {
  return /^([\w-]+\/)*[\w-]+\.py$/.test(path);
}
