// A container runs in UTC and in American English. Threads share the time zone and the language of the real process,
// so this hides them where they differ.

import { override } from './internals.ts';
import type { Members } from './internals.ts';
import { replaceDate } from './time.ts';
import type { Realm } from './time.ts';

type Method = (this: unknown, ...args: unknown[]) => unknown;

const locale = 'en-US';
const dateFormats = ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'];

export function hideLocale(realm: Realm): void {
  const { BigInt, Date, Intl, Number, String } = realm;
  const methods = Date.prototype as unknown as Record<string, Method>;
  for (const name of dateFormats) setDefaults(methods, name, 0, 'UTC');
  setDefaults(Number.prototype, 'toLocaleString', 0);
  setDefaults(BigInt.prototype, 'toLocaleString', 0);
  setDefaults(String.prototype, 'localeCompare', 1);
  setDefaults(Intl, 'DateTimeFormat', 0, 'UTC');
  for (const name of ['Collator', 'ListFormat', 'NumberFormat', 'PluralRules', 'RelativeTimeFormat']) {
    setDefaults(Intl, name, 0);
  }
  if ([0, 6].some((month) => new Date(2025, month).getTimezoneOffset() !== 0)) useUtc(realm, methods);
}

/** Fills in the arguments for the locale, which is at this index, and for the time zone. */
function setDefaults(owner: object, name: string, index: number, timeZone?: string): void {
  function filled(given: unknown[]): unknown[] {
    const args = [...given];
    args[index] ??= locale;
    const options = args[index + 1] as Members | undefined;
    if (timeZone !== undefined) args[index + 1] = { ...options, timeZone: options?.['timeZone'] ?? timeZone };
    return args;
  }
  const replacement = new Proxy((owner as Members)[name] as Method, {
    apply: (real, self, args) => Reflect.apply(real, self, filled(args)),
    construct: (real, args, target) => Reflect.construct(real, filled(args), target),
  });
  override(owner, { [name]: replacement });
}

function useUtc(realm: Realm, methods: Record<string, Method>): void {
  const { Date } = realm;
  const { getTimezoneOffset } = Date.prototype;
  const { parse } = Date;
  for (const name of Object.getOwnPropertyNames(methods).filter((each) => /^[gs]etUTC/.test(each))) {
    override(methods, { [name.replace('UTC', '')]: methods[name] });
  }
  override(methods, {
    getTimezoneOffset: () => 0,
    toDateString(this: Date) {
      return this.toUTCString().replace(/^(\w+), (\d+) (\w+) (\S+) .*/, '$1 $3 $2 $4');
    },
    toTimeString(this: Date) {
      return this.toUTCString().replace(/.* (\S+) GMT$/, '$1 GMT+0000 (Coordinated Universal Time)');
    },
    toString(this: Date) {
      return Number.isNaN(this.getTime()) ? 'Invalid Date' : `${this.toDateString()} ${this.toTimeString()}`;
    },
  });
  Date.parse = (text) => {
    const ms = parse(text);
    const hasZone = /^[-+\d]+$|\dZ$|GMT|UTC|\b[ECMP][SD]T\b|:[\d.]+ ?[-+]\d\d/i.test(text);
    return hasZone ? ms : ms - getTimezoneOffset.call(new Date(ms)) * 60_000;
  };
  const UtcDate = new Proxy(Date, {
    construct(Inner, args: [number, number], target) {
      if (args.length > 1) return Reflect.construct(Inner, [Date.UTC(...args)], target);
      const [first] = args as unknown[];
      return Reflect.construct(Inner, typeof first === 'string' ? [Date.parse(first)] : args, target);
    },
  });
  replaceDate(realm, UtcDate);
}
