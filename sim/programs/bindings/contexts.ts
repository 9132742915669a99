// Each context of `node:vm` has built-ins of its own, whose clock and randomness must be simulated too.

import { Script } from 'node:vm';
import { simulatedRandom } from './chance.ts';
import { builtin } from './internals.ts';
import { hideLocale } from './locale.ts';
import { simulateDate } from './time.ts';
import type { Realm } from './time.ts';

export function simulateContexts(): void {
  const vm = builtin<{ createContext(...args: unknown[]): object; isContext(value: object): boolean }>('vm');
  const { createContext } = vm;
  const { runInContext } = Script.prototype;
  const prepared = new WeakSet<object>();

  function prepare(context: object): object {
    if (prepared.has(context) || !vm.isContext(context)) return context;
    prepared.add(context);
    const [realm, OwnObject] = runInContext.call(new Script('[this, {}.constructor]'), context) as [Realm, Function];
    // What the program has passed in stays as it is.
    if (realm.Math instanceof OwnObject) realm.Math.random = simulatedRandom;
    if (realm.Date instanceof OwnObject && realm.Intl instanceof OwnObject) {
      simulateDate(realm);
      hideLocale(realm);
    }
    return context;
  }

  vm.createContext = (...args) => prepare(createContext(...args));
  // `runInNewContext` makes its context with Node's own function, and then comes here.
  Script.prototype.runInContext = function (context, options) {
    return runInContext.call(this, prepare(context), options);
  };
}
