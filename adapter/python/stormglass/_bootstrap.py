"""Imports this package from the sources that the simulator sends, so that both sides have the same version."""

from __future__ import annotations

import importlib
import json
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType


class Importer:
    """A finder and a loader for the modules of `stormglass`."""

    def __init__(self, modules: list[tuple[str, str]]) -> None:
        self.sources = {"stormglass" if name == "__init__" else f"stormglass.{name}": text for name, text in modules}

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in self.sources:
            return None
        return ModuleSpec(name, self, is_package=name == "stormglass")  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(compile(self.sources[module.__name__], f"<{module.__name__}>", "exec"), vars(module))


if __name__ == "__main__":
    if sys.version_info < (3, 9):  # noqa: UP036
        sys.exit(f"Stormglass needs Python 3.9 or later, but {sys.executable} is older; set STORMGLASS_PYTHON")
    pipe = globals()["requests"]
    sys.meta_path.insert(0, Importer(json.loads(pipe.readline())))
    importlib.import_module("stormglass._host").main(pipe)
