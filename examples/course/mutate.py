"""Validates the assignments and the playground's exercises by mutation testing.

Cosmic Ray changes one statement of a correct solution at a time. The tests must reject each such mutant, unless
`harmless.toml` lists it with a reason. The script needs Unix, Python 3.11, `cosmic-ray`, pytest and the wheel.
"""

import argparse
import ast
import hashlib
import itertools
import os
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import parso
import tomllib
from cosmic_ray.mutating import mutate_code
from cosmic_ray.operators.operator import Operator
from cosmic_ray.plugins import get_operator

COURSE = Path(__file__).absolute().parent
SOLUTIONS = {
    **{it.parents[1].name: it for it in sorted(COURSE.glob("*/solutions/correct.py"))},
    **{it.parent.name: it for it in sorted(COURSE.parents[1].glob("extensions/playground/exercises/*/solution.py"))},
}
# The changes that resemble a student's bugs. Most others, such as a shift instead of a sum, fail immediately.
OPERATORS = [
    *(f"ReplaceComparisonOperator_{it}" for it in ["Lt_LtE", "LtE_Lt", "Gt_GtE", "GtE_Gt", "Eq_LtE", "Eq_GtE"]),
    *(f"ReplaceComparisonOperator_{it}" for it in ["NotEq_Lt", "NotEq_Gt"]),
    *(f"ReplaceBinaryOperator_{it}" for it in ["Add_Sub", "Sub_Add"]),
    *["ReplaceAndWithOr", "ReplaceOrWithAnd", "ReplaceTrueWithFalse", "ReplaceFalseWithTrue"],
    *["AddNot", "NumberReplacer"],
]
# The methods that no requirement concerns, and the properties that are in the file of an exercise.
UNCHANGED = {"summary", "AppliedOnce", "AppliedBeforeResponse"}
RESULTS = ("accepted", "rejected", "slow")
# A mutant can flood the network. It is stopped after this multiple of the time of the correct solution.
SLOWDOWN_MAX = 5


class RemoveStatement(Operator):
    """Replaces a call, an assignment or a `return` with `pass`, like a forgotten write to the disk."""

    def mutation_positions(self, node):
        if node.type == "simple_stmt" and node.children[0].type != "string":
            yield node.start_pos, node.end_pos

    def mutate(self, node, index):
        node.children[:-1] = [parso.parse(f"{node.get_first_leaf().prefix}pass")]
        return node

    @classmethod
    def examples(cls):
        return ()


class Mutant(NamedTuple):
    name: str
    """The function and its changed line, before and after."""
    code: str


def function_names(tree):
    """Maps the lines of the functions that may change to the names of those functions."""
    names = {}
    for parent in [tree, *(it for it in tree.body if isinstance(it, ast.ClassDef) and it.name not in UNCHANGED)]:
        for function in parent.body:
            if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef) and function.name not in UNCHANGED:
                names.update(dict.fromkeys(range(function.lineno + 1, function.end_lineno + 1), function.name))
    return names


def mutants(solution):
    """Returns all mutants, in a random order that an edit of the solution does not reshuffle."""
    code = solution.read_text(encoding="utf-8")
    functions, found = function_names(ast.parse(code)), {}
    for operator in [RemoveStatement(), *(get_operator(f"core/{it}")() for it in OPERATORS)]:
        for occurrence in itertools.count():
            if (mutated := mutate_code(code, operator, occurrence)) is None:
                break
            lines = enumerate(zip(code.splitlines(), mutated.splitlines()), 1)
            number, (old, new) = next(it for it in lines if it[1][0] != it[1][1])
            if number in functions:
                name = f"{functions[number]}: {old.split('  # ')[0].strip()} -> {new.split('  # ')[0].strip()}"
                while name in found:
                    name += " (next)"
                found[name] = Mutant(name, mutated)
    return sorted(found.values(), key=lambda it: hashlib.sha256(it.name.encode()).digest())


def grade(solution, code, time_limit=None):
    """Returns "accepted", "rejected" or "slow". An exercise is graded by the search of the playground."""
    with tempfile.TemporaryDirectory() as directory:
        node = Path(directory, "mutant.py")
        node.write_text(code, encoding="utf-8")
        if solution.is_relative_to(COURSE):
            command = [sys.executable, "-m", "pytest", "-xpno:cacheprovider", solution.parents[1]]
            command.append(f"--stormglass-node={node}")
        else:
            scenario = solution.with_name(f"{solution.parent.name}.ron")
            command = [os.environ.get("STORMGLASS", "stormglass"), "check", scenario]
            command += ["--seeds=1000", "-o", directory, f'--set=protocol.node="{node.as_posix()}"']
        streams = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        with subprocess.Popen(command, cwd=directory, start_new_session=True, **streams) as process:
            try:
                return "accepted" if process.wait(time_limit) == 0 else "rejected"
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                return "slow"


def validate(name, sample, pool):
    """Prints the mutation score of one solution. Returns whether exactly the harmless mutants survive."""
    solution = SOLUTIONS[name]
    harmless = tomllib.loads((COURSE / "harmless.toml").read_text(encoding="utf-8")).get(name, {})
    start = time.monotonic()
    if grade(solution, solution.read_text(encoding="utf-8")) != "accepted":
        print(f"{name}: the correct solution fails")
        return False
    time_limit = SLOWDOWN_MAX * (time.monotonic() - start)
    every = mutants(solution)
    results = {}
    for mutant, result in zip(every, pool.map(lambda it: grade(solution, it.code, time_limit), every[:sample])):
        results[mutant.name] = result
        print(f"{name}: {len(results)} of {len(every[:sample])}", end="\r", file=sys.stderr)
    survivors, rejected, slow = ([it for it in results if results[it] == kind] for kind in RESULTS)
    print(f"{name}: {len(rejected)} rejected, {len(slow)} too slow, {len(survivors)} accepted, of {len(every)} mutants")
    problems = [f"survives: {it}" for it in survivors if it not in harmless]
    problems += [f"is listed as harmless, but fails: {it}" for it in harmless if it in rejected]
    problems += [f"does not exist: {it}" for it in harmless if all(it != other.name for other in every)]
    print("".join(f"  {it}\n" for it in [*problems, *(f"too slow: {it}" for it in slow)]), end="", flush=True)
    return not problems


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"default: all of {', '.join(SOLUTIONS)}")
    parser.add_argument("--sample", type=int, default=20, help="maximum number of mutants per solution (default: 20)")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - SOLUTIONS.keys():
        parser.error(f"unknown name {min(unknown)}")
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = [validate(it, arguments.sample, pool) for it in arguments.names or SOLUTIONS]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
