// Amounts of bytes and of time in messages. Some of those messages are stored, so keep the formats.

/** As a Kubernetes quantity: `1536Mi`. */
export const mebibytes = (bytes: number, round: (count: number) => number = Math.ceil): string =>
  `${round(bytes / 2 ** 20)}Mi`;

/** `1536 MiB`. */
export const wholeMebibytes = (bytes: number, round: (count: number) => number = Math.ceil): string =>
  `${round(bytes / 2 ** 20)} MiB`;

/** `512 MiB`, `1.5 GiB`. */
export const bytesText = (bytes: number): string =>
  bytes < 2 ** 30 ? wholeMebibytes(bytes) : `${(bytes / 2 ** 30).toFixed(1)} GiB`;

/** `45 s`, `3 min`, `2.5 h`. */
export function durationText(ms: number): string {
  if (ms < 90_000) return `${Math.round(ms / 1000)} s`;
  return ms < 90 * 60_000 ? `${Math.round(ms / 60_000)} min` : `${(ms / 3_600_000).toFixed(1)} h`;
}
