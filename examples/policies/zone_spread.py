"""Puts each replica in the zone that has the fewest of its siblings, and there on the node with the most free CPU.

In a scenario or an experiment:  scheduler: {program: [python3, zone_spread.py]}
"""

import json
import sys
from collections import Counter


def zone_of(node):
    return node["labels"].get("topology.kubernetes.io/zone", node["name"])


def free_share(node):
    return 1 - node["used"]["cpuMilli"] / max(1, node["allocatable"]["cpuMilli"])


for line in sys.stdin:
    request = json.loads(line)
    nodes = request["nodes"]
    siblings = Counter()
    # A node that is too full for this pod may still hold its siblings.
    for node in nodes + request.get("otherNodes", []):
        siblings[zone_of(node)] += node["siblings"]
    # One entry for each node: a number (higher is better), or a string that says why the pod must not go there.
    scores = [10 * free_share(node) - 20 * siblings[zone_of(node)] for node in nodes]
    print(json.dumps({"scores": scores}), flush=True)
