// How a call is read, how its placeholders are filled in, and how a part of its answer is picked.

import { execFileSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../../../cluster/random.ts';
import { readCalls } from '../../../../../../sim/scenario/file/calls/call.ts';
import * as placeholders from '../../../../../../sim/scenario/file/calls/placeholders.ts';
import { parseSelector, select } from '../../../../../../sim/scenario/file/calls/selectors.ts';
import { BadInput } from '../../../../../../sim/world/artefact.ts';

const { escapeForJson, escapeForUrl, fill, fillJson, shellCommand } = placeholders;
const targetOf = (text) => readCalls(text, { baseDir: '.', mayRedirect: true })[0].target;

function drawText(random, pieces, lengthMax) {
  return Array.from({ length: random.below(lengthMax) }, () => pieces[random.below(pieces.length)]).join('');
}

const awkward = [...'"\'`$\\&;|<>=%#?/ \n*é', '$(echo x)', '{v}', '$&', 'a'];

test('a call is a command for a shell, a list of words, a request or a function', () => {
  assert.is(targetOf('db: [ -f /a ] && curl http://x').command, '[ -f /a ] && curl http://x');
  assert.equal(targetOf('my_db:["get", "a b"]\r\n').command, ['get', 'a b']);
  const { method, url, body } = targetOf('PUT http://web:8080/a?b=1 {"c": "d e"}');
  assert.equal([method, url, body], ['PUT', 'http://web:8080/a?b=1', '{"c": "d e"}']);
  assert.is(targetOf('http://web/app.js').method, 'GET');
  assert.is(targetOf('test/sim/programs/shelf-adapter.mjs#add').name, 'add');
  assert.throws(() => targetOf('test/sim/programs/shelf-adapter.mjs'), /names no function/);
  assert.throws(() => targetOf('http://web{path}'), /placeholder in its host/);
  assert.throws(() => targetOf('https://web/'), /no http:\/\/ URL/);
  assert.throws(() => targetOf('http://web/ a=1'), /name its method/);
  for (const text of ['ls /data', '']) assert.throws(() => targetOf(text), /names no service/);
  assert.throws(() => targetOf('db:'), /has no command/);
});

test('other braces stay as they are', () => {
  const text = `awk '{print}' \${v} {"a":{}}`;
  assert.is(fill(`${text} {v}`, new Map([['v', '1']])), `${text} 1`);
});

test('any value stays text in a URL and in JSON', () => {
  const random = createRandom(1);
  for (let round = 0; round < 1_000; round += 1) {
    const value = drawText(random, awkward, 8);
    const variables = new Map([['v', value]]);
    assert.equal([...new URL(fill('http://web/?a={v}', variables, escapeForUrl)).searchParams], [['a', value]]);
    assert.equal(JSON.parse(fill('{"a": "{v}"}', variables, escapeForJson)), { a: value });
    assert.equal(fillJson({ a: ['{v}', 1, null] }, variables), { a: [value, 1, null] });
  }
});

test('a value stays text after a comment, in a function and in a substitution, and no here-document gets it', () => {
  const variables = new Map([['v', 'a;  b=*']]);
  const scripts = [`# it's\necho {v}`, 'f() { echo {v}; }; f other', `echo "$(printf '%s' {v})"`, 'echo "$(:){v}$1"'];
  for (const script of scripts) {
    const [shell, ...args] = shellCommand(script, variables);
    assert.is(String(execFileSync(shell, args)), 'a;  b=*\n', script);
  }
  assert.is(shellCommand('cat <<END\n{v}\nEND', variables), undefined);
});

test('any value stays text in a script, in any quotes', () => {
  const random = createRandom(2);
  for (let round = 0; round < 40; round += 1) {
    const value = drawText(random, awkward, 8);
    const [shell, ...args] = shellCommand(`printf '<%s>' {v} "it's {v}" 'a "{v}"' \\"{v}`, new Map([['v', value]]));
    assert.is(String(execFileSync(shell, args)), `<${value}><it's ${value}><a "${value}"><"${value}>`);
  }
});

const picked = (selector, text, rest) =>
  select(parseSelector(selector), { text, headers: {}, cookies: new Map(), ...rest });

test('a path picks from JSON, and tells an empty list from a missing one', () => {
  const text = '{"a": {"id": 9007199254740993, "b c": true}, "items": [{"t": "x"}, {"t": "y"}], "none": null}';
  assert.equal(picked('.a.id', text), ['9007199254740993']);
  assert.equal(picked('.a."b c"', text), ['true']);
  assert.equal(picked('.items[].t', text), ['x', 'y']);
  assert.equal([picked('.items[0].t', text), picked('.items[-1].t', text)], [['x'], ['y']]);
  assert.equal([picked('.[]', '["x"]'), picked('.', '"x"')], [['x'], ['x']]);
  assert.equal([picked('.none[].t', text), picked('.other[]?', text)], [[], []]);
  for (const path of ['.other[]', '.constructor', '.a.id.b']) assert.is(picked(path, text), undefined);
  assert.is(picked('.other[]?', '<html>'), undefined);
});

test('headers, cookies, fields and patterns can be picked', () => {
  const page = `<meta name=csrf content=m><input value="a&amp;b" type=hidden name='_token'><li>1</li><li>2</li>`;
  assert.equal([picked('field _token', page), picked('field csrf', page)], [['a&b'], ['m']]);
  assert.equal(picked('/<li>(.*?)</', page), ['1', '2']);
  assert.equal(picked('header X-Id', '', { headers: { 'x-id': '7' } }), ['7']);
  assert.equal(picked('cookie xsrf', '', { cookies: new Map([['xsrf', 'a%3D']]) }), ['a=']);
  assert.is(picked('field other', page), undefined);
});

test('any selector either works or is refused as bad input', () => {
  const random = createRandom(3);
  for (let round = 0; round < 3_000; round += 1) {
    try {
      picked(drawText(random, [...'.[]"?/(-0a ', 'field ', '[]'], 7), '{"a": [{"a": null}, 0]}');
    } catch (error) {
      assert.instance(error, BadInput);
    }
  }
});

test.run();
