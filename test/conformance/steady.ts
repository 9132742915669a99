// Steady names for what is new in every run: ids, addresses, times, what a machine is and uses. So that
// the kubectl report changes only where behaviour does.
//
// What always holds: the columns of a table are as wide as what they hold, as kubectl prints them.

type Names = readonly (readonly [RegExp, string])[];

const safe = '[bcdfghjklmnpqrstvwxz2456789]';

/** In this order. */
const names: Names = [
  [/\b[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}\b/g, '00000000-0000-0000-0000-000000000000'],
  [/\beyJ[\w-]+\.[\w-]+\.[\w-]+/g, 'TOKEN'],
  [/\b(process:\/\/|X509SHA256=)[\da-f]{64}/g, '$100…'],
  [/\/tmp\/(LIVE|MERGED)-\d+/g, '/tmp/$1-0'],
  [/(shoal\.dev\/api-port: )\d+/g, '$16443'],
  [/\b12D3KooW\w+/g, '12D3KooW…'],
  [/https:\/\/(?:\d+\.){3}\d+:\d+/g, 'https://127.0.0.1:6443'],
  [/\b(?!127\.0\.0\.1\b)(?:\d{1,3}\.){3}\d{1,3}\b/g, '10.0.0.1'],
  [/\b\d{4}-\d\d-\d\d([T ])\d\d:\d\d:\d\d(?:\.\d+)?/g, '2026-01-01$100:00:00'],
  [/\b\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}/g, 'Thu, 01 Jan 2026 00:00:00 +0000'],
  [/(resourceVersion"?: ")\d+"/g, '$11"'],
  [new RegExp(`\\b(d[12])-${safe}{6,10}-${safe}{5}\\b`, 'g'), '$1-xxxxxxxxxx-xxxxx'],
  [new RegExp(`\\b(d[12])-${safe}{6,10}\\b`, 'g'), '$1-xxxxxxxxxx'],
  [new RegExp(`\\b(debugger(?:-peer-2)?|j1)-${safe}{5}\\b`, 'g'), '$1-xxxxx'],
  [/\b(\d+:)3\d{4}(\/TCP)/g, '$130000$2'],
  [/^( +(?:Machine ID|System UUID|Boot ID|Kernel Version|OS Image|Architecture): +)\S.*$/gm, '$1…'],
  [/^( +(?:cpu|ephemeral-storage|memory|hugepages-\w+): +)\d+\w*$/gm, '$1…'],
];

/** What a cell holds, whole. */
const inCells: Names = [
  [/^(?:\d+[smhd]){1,2}$/, '1s'],
  [/^(?:\d+[smhd]){1,2} \(x\d+ over (?:\d+[smhd]){1,2}\)$/, '1s (x2 over 1s)'],
];
const used: Names = [[/^\d+m$/, '1m'], [/^\d+Mi$/, '1Mi'], [/^\d+%$/, '1%']];

const rename = (text: string, by: Names): string =>
  by.reduce((now, [pattern, name]) => now.replace(pattern, name), text);

/** `sorted`: the rows of its table, each once, for their order is a matter of luck. */
export function steady(text: string, sorted = false): string {
  // On a slow machine kubectl tells how long it waited. When it stops a watch within its first second,
  // client-go warns of a very short one or not: which end it sees first is a matter of luck, with any server.
  // Some shells tell that what they killed has ended.
  const said = text.replace(/^I\d{4} .*request\.go:\d+\] "?Waited .*\n/gm, '')
    .replace(/^W\d{4} .*reflector\.go:\d+\] .*very short watch: .*\n/gm, '')
    .replace(/\nTerminated\n*$/, '');
  const lines = said.replace(/\n+$/, '').split('\n'), out: string[] = [];
  for (let at = 0; at < lines.length;) {
    const columns = columnsOf(lines[at] ?? '', lines[at + 1] ?? '');
    let end = at + 1;
    if (columns.length > 1) while (end < lines.length && inColumns(lines[end] ?? '', columns)) end += 1;
    const block = lines.slice(at, end);
    out.push(...columns.length > 1 ? table(block, columns, sorted) : [rename(block.join('\n'), names)]);
    at = end;
  }
  return out.join('\n');
}

/** Where the columns of a table begin, if this is its head: in capitals, or with dashes below. */
function columnsOf(line: string, below: string): readonly number[] {
  const isHead = /^[A-Z][A-Z()% -]*(?: {2,}[A-Z][A-Z()% -]*)+ *$/.test(line.replace(/cores|bytes/g, 'X'))
    || /^ +-+(?: +-+)+ *$/.test(below);
  return isHead ? [...line.matchAll(/\S+(?: \S+)*/g)].map(({ index }) => index) : [];
}

const inColumns = (line: string, columns: readonly number[]): boolean => line.trim() !== ''
  && columns.every((at) => at === 0 || line[at - 1] === undefined || line[at - 1] === ' ');

function table(lines: readonly string[], columns: readonly number[], sorted: boolean): string[] {
  const cellsOf = (line: string): string[] =>
    columns.map((from, n) => line.slice(from, columns[n + 1]).trim());
  const before = lines.map(cellsOf), of = (lines[0] ?? '').includes('CPU(cores)') ? used : inCells;
  const after = before.map((row) =>
    row.map((cell) => rename(rename(cell, names), of)));
  const text = (row: readonly string[]): string => row.join('\0');
  const [head = [], ...body] = after;
  const rows = [head, ...sorted ? [...new Map(body.map((row) => [text(row), row])).values()]
    .sort((a, b) => text(a) < text(b) ? -1 : 1) : body];
  const widest = (of: readonly (readonly string[])[], n: number): number =>
    Math.max(...of.map((row) => row[n]?.length ?? 0));
  const widths = columns.map((from, n) =>
    (columns[n + 1] ?? from) - from + widest(rows, n) - widest(before, n));
  return rows.map((row) => ' '.repeat(columns[0] ?? 0)
    + row.map((cell, n) => cell.padEnd(widths[n] ?? 0)).join('').trimEnd());
}
