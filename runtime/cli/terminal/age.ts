// Says how old something is.

/** In one unit, such as `3 hours`. */
export function ageText(ms: number): string {
  const units = { day: 86_400_000, hour: 3_600_000, minute: 60_000 };
  const [name, size] = Object.entries(units).find(([, each]) => ms >= 2 * each) ?? ['second', 1000];
  const count = Math.max(0, Math.floor(ms / size));
  return `${count} ${name}${count === 1 ? '' : 's'}`;
}
