// `npm run timezones [-- ZONEINFO_DIR [FILE]]`: regenerates cluster/timezones/data.json from the compiled IANA database,
// which is in the public domain. cluster/timezones/zones.ts describes the encoding.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRule } from '../../cluster/timezones/rule.ts';
import type { Period } from '../../cluster/timezones/rule.ts';

const headerBytes = 44;
const dir = process.argv[2] ?? '/usr/share/zoneinfo';
const index = readFileSync(join(dir, 'tzdata.zi'), 'utf8');
const version = /^# version (\S+)/.exec(index)?.[1];

const zones: Record<string, string> = {};
for (const [, name = ''] of index.matchAll(/^Z (\S+)/gm)) zones[name] = encode(readFileSync(join(dir, name)));
for (const [, target = '', name = ''] of index.matchAll(/^L (\S+) (\S+)/gm)) zones[name] = target;
writeFileSync(
  process.argv[3] ?? new URL('../../cluster/timezones/data.json', import.meta.url),
  `${JSON.stringify({ version, zones }, null, 1)}\n`,
);
console.log(`wrote ${Object.keys(zones).length} time zones of release ${version}`);

function encode(file: Buffer): string {
  const ruleText = file.toString('latin1').split('\n').at(-2) ?? '',
    rule = parseRule(ruleText);
  const followsRule = ({ fromMs, untilMs, offsetMs }: Period): boolean => {
    const predicted = rule(untilMs - 1);
    return predicted.offsetMs === offsetMs && predicted.fromMs <= fromMs;
  };
  const all = periodsOf(file),
    periods = all.slice(0, all.findLastIndex((period) => !followsRule(period)) + 1);
  const offsets = [...new Set(periods.map(({ offsetMs }) => offsetMs / 1000))];
  const words = periods.map(
    ({ fromMs, untilMs, offsetMs }, n) =>
      offsets.indexOf(offsetMs / 1000).toString(36) + ((untilMs - (n === 0 ? 0 : fromMs)) / 1000).toString(36),
  );
  return [ruleText, offsets.join(' '), words.join(' ')].join('|');
}

/** Reads a TZif file: a block with 32-bit times, which is skipped, and then one with 64-bit times. */
function periodsOf(file: Buffer): Period[] {
  // The header ends with six counts. These are the sizes of what they count, in the first block.
  const itemBytes = [1, 1, 8, 5, 6, 1];
  const block = file.subarray(
    itemBytes.reduce((sum, bytes, n) => sum + bytes * file.readUInt32BE(20 + 4 * n), headerBytes),
  );
  const count = block.readUInt32BE(32),
    typeIndexesAt = headerBytes + 8 * count,
    typesAt = typeIndexesAt + count;
  const transitionMs = (n: number): number => Number(block.readBigInt64BE(headerBytes + 8 * n)) * 1000;
  return Array.from({ length: count }, (_, n) => {
    const type = n === 0 ? 0 : block.readUInt8(typeIndexesAt + n - 1);
    return {
      fromMs: n === 0 ? -Infinity : transitionMs(n - 1),
      untilMs: transitionMs(n),
      offsetMs: block.readInt32BE(typesAt + 6 * type) * 1000,
    };
  });
}
