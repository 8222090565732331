"""Checks that the graphs which NetworkX and Graphviz write load as the same graph in every format.

Usage: graphs.py STORMGLASS [CASES]
"""

import json
import random
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import networkx as nx

Edges = dict[tuple[int, int], int]

SCENARIO = """(name: "g", topology: File("graph"), network: (latency: Fixed("0s")),
    protocol: BestEffortMulticast, links: Weaker(FairLoss), workload: [(at: "0s", node: All, do: Multicast("x"))])"""


def generate(rng: random.Random) -> nx.Graph:
    """Returns a connected graph whose nodes are integers in a random order."""
    graph = nx.DiGraph() if rng.random() < 0.3 else nx.Graph()
    nodes = rng.sample(range(size := rng.randint(2, 12)), size)
    graph.add_nodes_from(nodes)
    pairs = [(rng.choice(nodes[:index]), nodes[index]) for index in range(1, size)]
    pairs += [tuple(rng.sample(nodes, 2)) for _ in range(rng.randint(0, size))]
    for first, second in pairs:
        graph.add_edge(first, second, latency_ms=rng.choice([rng.randint(1, 90), rng.randint(1, 900) / 8]))
    if rng.random() < 0.5:
        for node in nodes:
            graph.nodes[node]["note"] = rng.choice(["Tromsø", "a # b", "x -- y; [z]", "long " * 60])
    return graph


def through_graphviz(language: str) -> Callable[[nx.Graph, Path], None]:
    """Returns a writer that lets Graphviz rewrite the DOT file."""

    def write(graph: nx.Graph, path: Path) -> None:
        nx.nx_pydot.write_dot(graph, path)
        path.write_bytes(subprocess.run(["dot", f"-T{language}", path], check=True, capture_output=True).stdout)

    return write


def as_table(graph: nx.Graph, path: Path) -> None:
    """Writes a table with an index column, as pandas does."""
    rows = [f"{index},{a},{b},{data['latency_ms']}" for index, (a, b, data) in enumerate(graph.edges(data=True))]
    path.write_text("\n".join([",source,target,latency_ms", *rows]))


ANY_GRAPH: dict[str, Callable[[nx.Graph, Path], None]] = {
    "gml": nx.write_gml,
    "graphml": nx.write_graphml_xml,
    "pydot": nx.nx_pydot.write_dot,
    "dot -Tcanon": through_graphviz("canon"),
    "dot -Tdot": through_graphviz("dot"),
}
UNDIRECTED: dict[str, Callable[[nx.Graph, Path], None]] = {
    "edge list": nx.write_edgelist,
    "edge list with commas": lambda graph, path: nx.write_edgelist(graph, path, delimiter=","),
    "edge list with tabs": lambda graph, path: nx.write_edgelist(graph, path, delimiter="\t"),
    "table": as_table,
}


def load(binary: Path, directory: Path) -> Edges:
    """Returns the delay of each channel in nanoseconds, from a run in which all nodes multicast."""
    subprocess.run([binary, "run", "g.ron"], cwd=directory, check=True, capture_output=True)
    export = [binary, "export", "latest", "--to", "jsonl", "-o", "trace.jsonl"]
    subprocess.run(export, cwd=directory, check=True, capture_output=True)
    events = map(json.loads, (directory / "trace.jsonl").read_text().splitlines())
    arrivals = (it for it in events if it.get("kind") == "recv" and it["from"] != it["node"])
    return {(it["from"], it["node"]): it["t"] for it in arrivals}


def main() -> None:
    """Compares every format of every generated graph."""
    binary = Path(sys.argv[1]).resolve()
    files = 0
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "g.ron").write_text(SCENARIO)
        for seed in range(int(sys.argv[2]) if len(sys.argv) > 2 else 100):
            graph = generate(random.Random(seed))
            expected = {(a, b): round(it["latency_ms"] * 1e6) for a, b, it in graph.to_directed().edges(data=True)}
            for language, write in (ANY_GRAPH | ({} if graph.is_directed() else UNDIRECTED)).items():
                write(graph, directory / "graph")
                if (actual := load(binary, directory)) != expected:
                    sys.exit(f"seed {seed}, {language}: expected {expected}, found {actual}")
                files += 1
    print(f"{files} files load as their graphs")


if __name__ == "__main__":
    main()
