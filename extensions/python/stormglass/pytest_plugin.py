"""Connects `stormglass.testing` to the command line and the terminal of pytest."""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from .testing import _options


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declares the options."""
    group = parser.getgroup("stormglass")
    group.addoption(
        "--stormglass-node", metavar="FILE[:CLASS]", help="test this node instead of those in the scenarios"
    )
    group.addoption("--stormglass-seed", metavar="N", type=int, help="run each `simulate` test with only this seed")


def pytest_configure(config: pytest.Config) -> None:
    """Applies the options."""

    @contextlib.contextmanager
    def uncaptured() -> Iterator[None]:
        capture = config.pluginmanager.getplugin("capturemanager")
        if capture is not None:
            capture.suspend(in_=True)
        try:
            yield
        finally:
            if capture is not None:
                capture.resume()

    node = config.getoption("stormglass_node")
    _options.node = node and os.path.abspath(node)
    _options.seed, _options.uncaptured = config.getoption("stormglass_seed"), uncaptured


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Records the arguments that select this test again."""
    node = item.config.getoption("stormglass_node")
    # This hook runs for every test of every project, and pytest 6 has no `item.path`.
    path = item.path if hasattr(item, "path") else Path(item.fspath)
    directory = item.config.invocation_params.dir
    path = path.relative_to(directory) if path.is_relative_to(directory) else path
    arguments = [
        f"{path.as_posix()}::{str(item.nodeid).partition('::')[2]}",
        *([f"--stormglass-node={node}"] if node else []),
    ]
    _options.test_id = shlex.join(arguments)
