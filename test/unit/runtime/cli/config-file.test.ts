// The configuration file: it means what the same flags mean, and its errors say where they are.

import { Command, Option } from 'commander';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../cluster/random.ts';
import { apiHosts, nodeLabels, port, tlsSans, WrongCall } from '../../../../runtime/cli/terminal/arguments.ts';
import { applyConfig, parseConfig } from '../../../../runtime/cli/host/config-file.ts';
import { evictionHard, systemReserved } from '../../../../runtime/cli/start/resource-flags.ts';
import { withArguments } from '../../../../runtime/cli/host/service-config.ts';

/** One flag of each shape. */
const flags = () =>
  new Command()
    .option('--name <name>')
    .option('--dir <dir>')
    .option('--policy <name|file>')
    .option('--fast')
    .option('--api-port <port>', '', port, 6443)
    .option('--api-host <host...>', '', apiHosts)
    .option('--tls-san <name>', '', tlsSans)
    .option('--node-labels <key=value,...>', '', nodeLabels)
    .option('--system-reserved <list>', '', systemReserved)
    .option('--eviction-hard <list>', '', evictionHard)
    .addOption(new Option('--runtime <name>').choices(['auto', 'docker']));

const { options } = flags();
const parse = (text) => parseConfig(text, '/etc/c.yaml', options);

function values(text, ...words) {
  const command = flags().parse(words, { from: 'user' });
  applyConfig(command, parse(text));
  return command.opts();
}

const equivalents = [
  ['name: 007', '--name 007'],
  ['\uFEFF---\r\napi-port: "80" # http\r\nruntime:\r\n---\r\n', '--api-port 80'],
  ['fast: yes', '--fast'],
  ['dir: data\npolicy: packing', '--dir /etc/data --policy packing'],
  ['policy: p.yaml', '--policy /etc/p.yaml'],
  ['api-host: [127.0.0.1, "::1"]', '--api-host 127.0.0.1 ::1'],
  ['name: &n a\ntls-san:\n- *n\n- b', '--name a --tls-san a --tls-san b'],
  ['tls-san: []', '--tls-san='],
  ['node-labels: {ssd: yes, v: 1.10, role: }', '--node-labels ssd=yes,v=1.10,role='],
  ['system-reserved: [cpu=1, memory=1Gi]', '--system-reserved cpu=1,memory=1Gi'],
  ['eviction-hard:\n  nodefs.available: 5%', '--eviction-hard nodefs.available<5%'],
];

test('a key means what its flag means', () => {
  for (const [text, words] of equivalents) assert.equal(values(text), values('', ...words.split(' ')), text);
});

test('the command line wins over the file, and the file over defaults', () => {
  assert.equal(values('api-port: 1\nname: a\ntls-san: a', '--name=b', '--tls-san=b'), {
    apiPort: 1,
    name: 'b',
    tlsSan: ['b'],
  });
});

test('errors name the file, the line and the nearest key', () => {
  for (const [line, expected] of [
    ['apiPort: 1', 'unknown key "apiPort"; the nearest is "api-port"'],
    ['api-port: 0', 'invalid api-port: Expected a number from 1 to 65535.'],
    ['api-port: [1, 2]', 'invalid api-port: Expected a single value.'],
    ['runtime: rkt', 'invalid runtime: Allowed choices are auto, docker.'],
    ['fast: maybe', 'invalid fast: Expected true or false.'],
    ['\u00A0fast: yes', 'unknown key "\u00A0fast"; the nearest is "fast" (this line has a no-break space; retype it)'],
    ['name: b', 'Map keys must be unique'],
    ['---\nname: b', 'expected one YAML document; remove this separator'],
  ])
    assert.throws(
      () => parse(`name: a\n${line}`),
      ({ message }) => message === `/etc/c.yaml:2: ${expected}`,
      line,
    );
});

const pieces = [...'"\'#:-[]{},&*!|>?~%\\\t\n é', ': ', 'null', 'no', '010', '---', '*n', '!!binary '];
const noise = (random) => Array.from({ length: random.below(4) }, () => pieces[random.below(pieces.length)]).join('');

test('a damaged file is read, or refused with its line', () => {
  const random = createRandom(1);
  for (let round = 0; round < 1_000; round += 1) {
    const [valid] = equivalents[random.below(equivalents.length)],
      at = random.below(valid.length);
    const text = valid.slice(0, at) + noise(random) + valid.slice(at + random.below(3));
    try {
      parse(text);
    } catch (error) {
      assert.instance(error, WrongCall, text);
      assert.match(error.message, /^\/etc\/c\.yaml:[1-9]\d*: /, text);
    }
  }
});

test('arguments that are written to a file read back the same, and its comments stay', () => {
  const random = createRandom(2),
    option = (name) => options.find((each) => each.name() === name);
  for (let round = 0; round < 300; round += 1) {
    const name = noise(random).trim(),
      before = `# why\napi-port: 1\n${round % 2 ? 'name: a\ntls-san: x' : ''}`;
    const text = withArguments(
      parse(before),
      new Map([
        [option('name'), [name]],
        [option('tls-san'), ['a', 'b']],
      ]),
    );
    assert.equal(values(text), { apiPort: 1, name, tlsSan: ['a', 'b'] }, text);
    assert.match(text, '# why');
  }
});

test.run();
