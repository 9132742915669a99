// Runs before a test file in the guest. The sources there have lost their types already, because stripping them is slow
// under emulation. Each test prints its verdict at once, and ONLY is a regular expression for the tests to run.

import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

const chosenTests = `
import { test as all } from 'uvu';
async function report(name, run) {
  const startMs = performance.now();
  try {
    await run();
    console.log('PASS', name, Math.round(performance.now() - startMs) + ' ms');
  } catch (error) {
    console.log('FAIL', name, error.details ?? '', error.message);
    throw error;
  }
}
const add = (name, run) => new RegExp(process.env.ONLY ?? '').test(name) && all(name, () => report(name, run));
export const test = Object.assign(add, all);`;
const chooser = `${import.meta.url}?uvu`;

registerHooks({
  resolve: (name, context, next) =>
    name === 'uvu' && context.parentURL !== chooser ? { url: chooser, shortCircuit: true } : next(name, context),
  load(url, context, next) {
    if (url !== chooser && !url.endsWith('.ts')) return next(url, context);
    return { format: 'module', source: url === chooser ? chosenTests : readFileSync(new URL(url)), shortCircuit: true };
  },
});
