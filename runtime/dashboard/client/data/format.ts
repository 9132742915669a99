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

const time = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium', hourCycle: 'h23' });
const dayAndTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'short', timeStyle: 'medium', hourCycle: 'h23' });

/** The time of day, with the date unless it is today. */
export function clockTime(atMs: number, nowMs: number): string {
  return (new Date(atMs).toDateString() === new Date(nowMs).toDateString() ? time : dayAndTime).format(atMs);
}

/** In Kubernetes' notation below one core. */
export const cores = (milli: number): string =>
  milli < 999.5 ? `${Math.round(milli)}m` : plural(Number((milli / 1000).toFixed(1)), 'core');
