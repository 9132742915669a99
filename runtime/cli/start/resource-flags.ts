// Parses `--system-reserved` and `--eviction-hard`, which have the kubelet's syntax.

import { quantityMilli, quantityValue } from '../../../cluster/objects/quantity.ts';
import { defaultThresholds } from '../../host/pressure.ts';
import type { Threshold, Thresholds } from '../../../cluster/ports/pressure.ts';
import type { Settings } from '../../peer/settings.ts';
import { WrongCall } from '../terminal/arguments.ts';

export function systemReserved(text: string): Settings['systemReserved'] {
  return Object.fromEntries(
    pairs(text, '=', ['cpu', 'memory']).map(([name, value]) =>
      name === 'cpu' ? ['cpuMilli', amount(value, quantityMilli)] : ['memoryBytes', amount(value, quantityValue)],
    ),
  );
}

export function evictionHard(text: string): Thresholds {
  const given = pairs(text, '<', Object.keys(defaultThresholds));
  return Object.fromEntries(given.map(([signal, value]) => [signal, threshold(value)]));
}

export const byteCount = (text: string): number => amount(text, quantityValue);

function threshold(text: string): Threshold {
  if (!text.endsWith('%')) return { amount: amount(text, quantityValue) };
  if (!/^\d\d?(\.\d+)?%$/.test(text)) throw new WrongCall(`"${text}" must be a percentage below 100.`);
  return { percent: parseFloat(text) };
}

function amount(text: string, parse: (text: string) => number | null): number {
  const value = parse(text);
  if (value === null || value < 0) throw new WrongCall(`"${text}" must be a quantity, such as 2, 250m or 500Mi.`);
  return value;
}

function pairs(text: string, separator: string, names: readonly string[]): [string, string][] {
  return text
    .split(',')
    .filter((item) => item.trim() !== '')
    .map((item) => {
      const [name = '', value, extra] = item.split(separator).map((part) => part.trim());
      if (names.includes(name) && value !== undefined && extra === undefined) return [name, value];
      throw new WrongCall(`"${item}" must be NAME${separator}VALUE, where NAME is one of ${names.join(', ')}.`);
    });
}
