// Formats numbers, times and sentences.

const collator = new Intl.Collator('en', { numeric: true });

/** Sorts `node-2` before `node-10`. */
export const byName = (a: { name: string }, b: { name: string }): number => collator.compare(a.name, b.name);

export const qualifiedName = ({ namespace, name }: { namespace: string; name: string }): string =>
  `${namespace}/${name}`;

export const plural = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Cuts a digest to the 12 digits that Docker shows. */
export const shortImage = (image: string): string => image.replace(/(sha256:[\da-f]{12})[\da-f]+$/, '$1');

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 48 * 3600 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86_400)} d`;
}

const time = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' });
const dayAndTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'short', timeStyle: 'medium', hourCycle: 'h23' });

/** The time of day, with the date unless it is today. */
export function clockTime(atMs: number, nowMs: number): string {
  return (new Date(atMs).toDateString() === new Date(nowMs).toDateString() ? time : dayAndTime).format(atMs);
}

/** In Kubernetes' notation below one core. */
export const cores = (milli: number): string =>
  milli < 999.5 ? `${Math.round(milli)}m` : plural(Number((milli / 1000).toFixed(1)), 'core');

export function bytes(count: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, count)) / 10));
  const value = count / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${units[power]}`;
}
