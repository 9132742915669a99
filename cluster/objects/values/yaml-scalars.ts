// What a YAML scalar means to Kubernetes: YAML 1.1 (`yes` is true, `0644` is octal), except that dates and
// base-60 numbers such as `22:22` stay strings.

import type { Scalar } from 'yaml';

type Primitive = string | number | boolean | null;

/** The value of a YAML scalar. Undefined if JSON can't hold the value, or if the text doesn't match its tag. */
export function scalarValue({ source = '', type, tag }: Scalar): Primitive | undefined {
  if (tag === undefined) return type === undefined || type === 'PLAIN' ? plainValue(source) : source;
  const value = plainValue(source);
  switch (tag.replace('tag:yaml.org,2002:', '')) {
    case 'binary':
      return binaryValue(source);
    case 'null':
      return value === null ? null : undefined;
    case 'bool':
      return typeof value === 'boolean' ? value : undefined;
    case 'int':
      return Number.isInteger(value) ? value : undefined;
    case 'float':
      return typeof value === 'number' ? value : undefined;
    default:
      return source;
  }
}

/** The value of unquoted text. */
export function plainValue(text: string): Primitive | undefined {
  if (/^(|~|null|Null|NULL)$/.test(text)) return null;
  if (/^(y|Y|yes|Yes|YES|true|True|TRUE|on|On|ON)$/.test(text)) return true;
  if (/^(n|N|no|No|NO|false|False|FALSE|off|Off|OFF)$/.test(text)) return false;
  if (!/^[-+.\d]/.test(text)) return text;
  if (/^([-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$/.test(text)) return undefined;
  const magnitude = magnitudeOf(text.replace(/^[-+]/, '').replaceAll('_', ''));
  if (!Number.isFinite(magnitude)) return text;
  return text.startsWith('-') ? 0 - magnitude : magnitude;
}

function magnitudeOf(digits: string): number {
  if (/^0[0-7]+$/.test(digits)) return Number.parseInt(digits, 8);
  // Longer hexadecimal strings, such as hashes, are text.
  if (/^0[box]/i.test(digits)) return Number(digits) <= 2 ** 64 ? Number(digits) : NaN;
  return /^(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i.test(digits) ? Number(digits) : NaN;
}

function binaryValue(base64: string): string | undefined {
  try {
    return new TextDecoder().decode(Uint8Array.fromBase64(base64));
  } catch {
    return undefined;
  }
}
