// Amounts of bytes and of time in messages. Only commands that imitate kubectl or Docker use those programs' formats.

const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** `512 KiB`, `17.8 MiB`, `2 GiB`. */
export function bytesText(bytes: number): string {
  let amount = bytes;
  let power = 0;
  // 1023.5 would be shown as 1024.
  for (; amount >= 1023.5 && power < byteUnits.length - 1; power += 1) amount /= 1024;
  return `${Number(amount.toFixed(power > 0 && amount < 100 ? 1 : 0))} ${byteUnits[power]}`;
}

/** `45 s`, `3 min`, `2.5 h`, `30 h`, `4 d`. A negative time counts as none. */
export function durationText(ms: number): string {
  if (ms < 90_000) return `${Math.max(0, Math.round(ms / 1000))} s`;
  if (ms < 90 * 60_000) return `${Math.round(ms / 60_000)} min`;
  const hours = ms / 3_600_000;
  return hours < 48 ? `${Number(hours.toFixed(hours < 10 ? 1 : 0))} h` : `${Math.floor(hours / 24)} d`;
}

/** As a Kubernetes quantity: `1536Mi`. */
export const mebibytes = (bytes: number, round: (count: number) => number = Math.ceil): string =>
  `${round(bytes / 2 ** 20)}Mi`;

/** The same as text, for amounts of memory: `1536 MiB`. Pods' conditions store it, so keep the format. */
export const wholeMebibytes = (bytes: number, round: (count: number) => number = Math.ceil): string =>
  `${round(bytes / 2 ** 20)} MiB`;
