// Fails a run that lost an acknowledged write. Clients print `acknowledged VALUE` for each write. The last command
// prints `found VALUE` for everything that is stored, and then `end of list`.

/** A run that wrote less than this before its first fault had too little to lose. */
const writesMin = 20;

export default function findLostWrites(lines, { faults, durationSeconds }) {
  const valuesAfter = (word) =>
    lines.filter(({ text }) => text.startsWith(`${word} `)).map(({ at, text }) => ({ at, value: text.split(' ')[1] }));
  // The clients go on writing while the last command reads, so it need not find what they wrote after the duration.
  const acknowledged = valuesAfter('acknowledged').filter(({ at }) => at < durationSeconds);
  const found = new Set(valuesAfter('found').map(({ value }) => value));

  const firstFaultAt = Math.min(...faults.map(({ from }) => from));
  const early = acknowledged.filter(({ at }) => at < firstFaultAt).length;
  if (early < writesMin) return `only ${early} writes were acknowledged before the first fault`;
  if (!lines.some(({ text }) => text === 'end of list')) return 'the writes were not read back';

  const lost = acknowledged.filter(({ value }) => !found.has(value));
  if (lost.length === 0) return true;
  const [first] = lost;
  const span = `from ${first.at.toFixed(1)} s to ${lost.at(-1).at.toFixed(1)} s`;
  return { at: first.at, message: `lost ${lost.length} of ${acknowledged.length} acknowledged writes, ${span}` };
}
