// Numbers and dates as spreadsheets write them. Each function returns null rather than guess.

/** A comma-separated file uses a decimal point. In any other, `1,234` and `1.234` are ambiguous. */
export function parseNumber(cell: string, delimiter: string): number | null {
  let text = cell.replaceAll(/(?<=\d)[\s'’](?=\d{3}(\D|$))/g, '');
  if (delimiter !== ',' && /^[1-9]\d{0,2}[.,]\d{3}$/.test(text)) return null;
  if (/^[1-9]\d{0,2}(,\d{3})+(\.\d+)?$/.test(text)) text = text.replaceAll(',', '');
  else if (delimiter !== ',' && /^[1-9]\d{0,2}(\.\d{3})+(,\d+)?$/.test(text)) text = text.replaceAll('.', '');
  text = text.replace(',', '.');
  const isNumber = /^\+?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text);
  return isNumber && Number(text) <= Number.MAX_SAFE_INTEGER ? Number(text) : null;
}

const time = String.raw`[T ]+(?<hour>\d\d?):(?<minute>[0-5]\d)(:(?<second>[0-5]\d)(\.0+)?)?\s*(?<half>[AP]M)?Z?`;
const dateForms = [
  String.raw`(?<year>\d{4})[-/](?<month>\d\d?)[-/](?<day>\d\d?)`,
  String.raw`(?<month>\d\d?)/(?<day>\d\d?)/(?<year>\d{4}|\d\d)`,
  String.raw`(?<day>\d\d?)\.(?<month>\d\d?)\.(?<year>\d{4}|\d\d)`,
].map((date) => new RegExp(`^${date}${time}$`, 'i'));

/** Milliseconds since 1970, read as UTC. With slashes the month comes first, as the LANL trace's header states. */
export function parseDate(cell: string): number | null {
  const parts = dateForms.map((form) => form.exec(cell)?.groups).find((groups) => groups !== undefined);
  if (parts === undefined) return null;
  const part = (name: string): number => Number(parts[name] ?? 0),
    half = parts['half']?.toUpperCase();
  const century = part('year') >= 100 ? 0 : part('year') >= 70 ? 1900 : 2000;
  const hour = half === undefined ? part('hour') : (part('hour') % 12) + (half === 'PM' ? 12 : 0);
  const ms = Date.UTC(century + part('year'), part('month') - 1, part('day'), hour, part('minute'), part('second'));
  const date = new Date(ms);
  return date.getUTCMonth() + 1 === part('month') && date.getUTCDate() === part('day') ? ms : null;
}
