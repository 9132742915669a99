// Finds import cycles between folders. Within each folder, every subfolder counts as one unit and every file as
// another; a cycle that passes through a subfolder is reported. Type imports count too.

/** `imports` are pairs of paths. Returns the shortest cycle through each folder that has one. */
export function folderCycles(imports) {
  const edges = new Map();
  for (const [from, to] of imports) {
    const [a, b] = [from.split('/'), to.split('/')];
    const depth = a.findIndex((part, i) => part !== b[i]) + 1;
    const [source, target] = [a, b].map((parts) => parts.slice(0, depth).join('/'));
    edges.set(source, (edges.get(source) ?? new Map()).set(target, `${from} imports ${to}`));
  }
  return [...edges.keys()]
    .filter((unit) => !unit.endsWith('.ts'))
    .flatMap((folder) => cycleThrough(folder, edges) ?? []);
}

function cycleThrough(folder, edges) {
  const routes = new Map([[folder, []]]);
  for (const [unit, route] of routes) {
    for (const [next, example] of edges.get(unit) ?? []) {
      if (next === folder) return [...route, example].join('; ');
      if (!routes.has(next)) routes.set(next, [...route, example]);
    }
  }
  return null;
}
