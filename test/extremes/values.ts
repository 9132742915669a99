// The extreme values of each type. A ladder stands for the first of its values that validation accepts.

export class Ladder {
  constructor(values) {
    this.values = values;
  }
}

const int32Max = 2 ** 31 - 1;
/** The upper bounds that Kubernetes' validation is known to set. */
const bounds = [2 ** 32, int32Max, 1e9, 1e6, 1e5, 86_400, 65_535, 32_767, 10_000, 3_600, 1_800, 511, 255, 100, 30];
const lengths = [4_000, 253, 63, 52, 15];

/** Every plain object has these two properties. */
const inherited = ['__proto__', 'constructor'];
const odd = '../ "\'\\\n\0%s$(a){{}}\ud800😀';

const long = new Ladder([odd.repeat(200), ...lengths.map((length) => 'a'.repeat(length))]);

const texts = ['', new Ladder(inherited), long];
/** The API refuses `__proto__` as a key. */
export const keys = ['', 'constructor', long];

const numbers = ['0', '-1', '1.5', 'true', '0.0.0.0/0', '255.255.255.255'];
const structures = [',', 'null', '[null]', '[{"type":1}]', '{"scaleUp":{"policies":1}}', '{"__proto__":null}'];

/** For annotations and settings, whose text holds a number, a list or JSON. */
export const settings = [
  ...texts,
  ...numbers,
  ...structures,
  '9999-12-31T23:59:59Z',
  new Ladder(['9'.repeat(400), ...bounds.map(String)]),
  String(Number.MAX_SAFE_INTEGER),
];

const integers = (max, min) => [0, new Ladder([min, -1, 1]), new Ladder([max, ...bounds])];

export function valuesOf(schema) {
  switch (schema.type) {
    case 'string':
      return texts;
    case 'boolean':
      return [true, false];
    case 'integer':
      return schema.bits === 32
        ? integers(int32Max, -int32Max - 1)
        : integers(Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER);
    case 'number':
      return [0, Number.MIN_VALUE, Number.MAX_VALUE, -Number.MAX_VALUE];
    case 'quantity':
      return ['0', '1n', '-1e64', '9007199254740991', '8Ei', '1e64'];
    case 'int-or-string':
      return [
        ...integers(Number.MAX_SAFE_INTEGER, -int32Max - 1),
        '',
        'constructor',
        '0%',
        new Ladder([`${'9'.repeat(400)}%`, `${int32Max}%`, '100%']),
      ];
    case 'time':
      return ['0000-01-01T00:00:00Z', '9999-12-31T23:59:59Z'];
    case 'bytes':
      return ['', '/wA=', 'AAAA'.repeat(20_000), btoa('null')];
    case 'any':
      return ['', [null], {}, Number.MAX_VALUE, { constructor: { prototype: { polluted: true } } }];
    case 'list':
      return [[], [null]];
    default:
      return [{}];
  }
}

/** A value for a required field that the subject doesn't have. */
export function ordinary(schema) {
  switch (schema.type) {
    case 'object':
      return Object.fromEntries((schema.required ?? []).map((name) => [name, ordinary(schema.fields[name])]));
    case 'list':
      return [ordinary(schema.of)];
    case 'time':
      return '2026-01-01T00:00:00Z';
    default:
      return { string: 'plain', boolean: true, quantity: '1', bytes: 'AAAA', map: {}, any: {} }[schema.type] ?? 1;
  }
}
