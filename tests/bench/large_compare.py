"""Compares the rows that two runs of large.py have saved."""
import json
from pathlib import Path
from typing import Any

GROWTH_MAX = 1.5  # times the ratio of the keys: 15 times as much for ten times as many
FLOORS = {"seconds": 1.0, "CPU seconds": 0.5, "MB written": 10.0}  # smaller figures are mostly noise


def read_rows(path: Path) -> dict[str, dict[str, Any]]:
    """Of a job that was repeated, the last row counts."""
    return {row["job"]: row for row in map(json.loads, path.read_text().splitlines()) if row["nodes"]}


def costs(row: dict[str, Any]) -> dict[str, float]:
    nodes = row["nodes"].values()
    return {"seconds": row["seconds"], "CPU seconds": row["commands_cpu_s"] + sum(node["cpu_s"] for node in nodes),
            "MB written": sum(node["written_mb"] for node in nodes)}


def compare(small_path: Path, large_path: Path) -> None:
    small_rows, steep = read_rows(small_path), []
    for job, large in read_rows(large_path).items():
        if job not in small_rows:
            continue
        limit = GROWTH_MAX * large["keys"] / small_rows[job]["keys"]
        before, after = costs(small_rows[job]), costs(large)
        ratios = {unit: after[unit] / max(before[unit], floor) for unit, floor in FLOORS.items()}
        print(f"{job}:", "; ".join(f"{before[unit]:.1f} and {after[unit]:.1f} {unit}" for unit in FLOORS))
        steep += [f"{job}: {ratio:.1f} times the {unit}, more than {limit:g}"
                  for unit, ratio in ratios.items() if ratio > limit]
    print("Jobs that grow faster than the data:", *steep or ["none"], sep="\n    ")
