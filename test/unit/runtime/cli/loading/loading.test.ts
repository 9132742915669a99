// The command's bundle follows its sources, and its cache of compiled code can only cost time.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { bundleProgram } from '../../../../../runtime/cli/loading/bundle.ts';
import { checkoutBundle, checkoutBundleFile } from '../../../../../runtime/cli/loading/checkout.ts';
import { compileWithCache } from '../../../../../runtime/cli/loading/code-cache.ts';

let root;
test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'shoal-loading-'));
  write('node_modules/.package-lock.json', '{}');
  process.env['NODE_COMPILE_CACHE'] = join(root, 'cache');
});
test.after.each(() => rmSync(root, { recursive: true }));

function write(file, text) {
  mkdirSync(dirname(join(root, file)), { recursive: true });
  writeFileSync(join(root, file), text);
}

async function exportsOf(entry) {
  const module = {};
  const program = runInThisContext(String(await checkoutBundle(root, entry)));
  program(
    module,
    createRequire(import.meta.url),
    (url) => ({ url }),
    async (url) => `unbundled ${url}`,
  );
  return module.exports;
}

// A command that can't be bundled still runs, slowly, so no other test would notice.
test('the command line can be bundled, into ASCII, which takes half the memory', async () => {
  const { script } = await bundleProgram(process.cwd(), 'runtime/cli/program.ts');
  assert.equal(script.match(/^.*[\u0080-\uffff].*/gm), null, 'write these characters as \\u escapes');
});

test('a bundle is kept until a source or a library changes', async () => {
  const builtAs = () => statSync(join(root, checkoutBundleFile)).ino;
  write('main.ts', "export { word } from './word.ts';");
  write('word.ts', "export const word: string = 'one';");
  assert.is((await exportsOf('main.ts')).word, 'one');
  const first = builtAs();
  await exportsOf('main.ts');
  assert.is(builtAs(), first, 'it was built again without a change');

  write('word.ts', "export const word: string = 'two';");
  assert.is((await exportsOf('main.ts')).word, 'two');
  const second = builtAs();
  write('node_modules/.package-lock.json', '{"packages": {}}');
  await exportsOf('main.ts');
  assert.is.not(builtAs(), second, 'it outlasted an npm install');
});

test('sources with an error, or that are gone, leave no earlier bundle in use', async () => {
  write('main.ts', 'export const word = 1;');
  await exportsOf('main.ts');
  write('main.ts', 'export const = ;');
  assert.is(await checkoutBundle(root, 'main.ts'), null);
  rmSync(join(root, 'main.ts'));
  assert.is(await checkoutBundle(root, 'main.ts'), null);
});

test("bundled modules know their own files, run only once imported, and can import a user's module", async () => {
  write('main.ts', "export const later = () => import('./a/b.ts'), load = (url: string) => import(url);");
  write('a/b.ts', 'throw new Error(`ran as ${import.meta.url}`);');
  const { later, load } = await exportsOf('main.ts');
  assert.is(await later().catch(({ message }) => message), 'ran as a/b.ts');
  assert.is(await load('file:///policy.ts'), 'unbundled file:///policy.ts');
});

test('compiled code is used only for the same source, and not once it is damaged', () => {
  function run(source) {
    const { script, keep } = compileWithCache(Buffer.from(source), 'program.js', 'test');
    const result = { value: script.runInThisContext(), isCached: script.cachedDataRejected === false };
    keep();
    return result;
  }
  assert.equal(run('1 + 1'), { value: 2, isCached: false });
  assert.equal(run('1 + 1'), { value: 2, isCached: true });
  assert.equal(run('1 + 2'), { value: 3, isCached: false });

  const [{ parentPath, name }] = readdirSync(join(root, 'cache'), { recursive: true, withFileTypes: true }).filter(
    (entry) => entry.isFile(),
  );
  const file = join(parentPath, name);
  for (const damaged of [readFileSync(file).fill(255, 60), '']) {
    writeFileSync(file, damaged);
    assert.equal(run('1 + 2'), { value: 3, isCached: false });
  }
});

test('a first run that is long enough for V8 to drop code still leaves a whole cache', () => {
  const module = new URL('../../../../../runtime/cli/loading/code-cache.ts', import.meta.url);
  function run(use, collections) {
    const program = `
      const { compileWithCache } = await import('${module}');
      const source = Array.from({ length: 300 }, (_, n) => \`function f\${n}() { return \${n}; } f\${n}();\`).join('');
      const { script, keep } = compileWithCache(Buffer.from(\`(() => { \${source} })\`), 'program.js', '${use}');
      script.runInThisContext()();
      for (let count = 0; count < ${collections}; count++) gc();
      keep();
      console.log(script.cachedDataRejected);`;
    const flags = ['--expose-gc', '--stress-flush-code', '--input-type=module'];
    return execFileSync(process.execPath, [...flags, '--eval', program], { encoding: 'utf8' }).trim();
  }
  assert.equal([run('short', 0), run('long', 10), run('long', 0)], ['undefined', 'undefined', 'false']);
  const files = readdirSync(join(root, 'cache'), { recursive: true }).filter((path) => /\/(short|long)-/.test(path));
  const [first, second] = files.map((path) => statSync(join(root, 'cache', path)).size);
  assert.is(first, second);
});

test.run();
