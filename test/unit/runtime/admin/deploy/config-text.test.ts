// Tests the parsing of the output of `docker compose config`.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { parseConfig, withoutNeedlessWarnings } from '../../../../../runtime/admin/deploy/compose/config-text.ts';
import { seededPicker } from '../../../../file-trees.ts';

const noJson = () => assert.unreachable('Compose was started again');

test('numbers stay numbers, and strings that would overflow as numbers stay strings', async () => {
  const pick = seededPicker(1);
  const digits = (count, base) => Array.from({ length: count }, () => (1 + pick(base - 1)).toString(base)).join('');
  for (let round = 0; round < 50; round++) {
    const texts = [
      `${digits(4, 10)}e${309 + pick(690)}`,
      `-1.5e+${309 + pick(690)}`,
      `0x${digits(40, 16)}`,
      `0o${digits(30, 8)}`,
      digits(400, 10),
    ];
    for (const text of texts) assert.equal(await parseConfig(`${text}:\n  - ${text}\n`, noJson), { [text]: [text] });
    for (const number of [pick(65_536), -1 - pick(9), pick(1000) / 8, (1 + pick(9)) * 1e-9])
      assert.equal(await parseConfig(`a: ${number}\n`, noJson), { a: number });
  }
});

test("strings that Compose's YAML output corrupts are read from its JSON output, and extension keys from the YAML", async () => {
  const yaml = "a: 'x\u2028  y'\nb: |\n  x\n\u2029  $$y\nc:\n  - |-\n\n     x\n    y\nx-shoal:\n  port: 80\n";
  const json = JSON.stringify({ a: 'x\u2028y', b: 'x\n\u2029$$y\n', c: ['\n x\ny'] });
  assert.equal(await parseConfig(yaml, async () => json), {
    a: 'x\u2028y',
    b: 'x\n\u2029$y\n',
    c: ['\n x\ny'],
    'x-shoal': { port: 80 },
  });
});

test('lists of ports are read as the YAML parser reads them, and a text that looks like one stays text', async () => {
  const pick = seededPicker(2);
  const items = [
    () => `mode: ingress\n        target: ${pick(65_536)}\n        published: "${pick(65_536)}"\n        protocol: udp`,
    () => `mode: host\n        host_ip: 127.0.0.${pick(256)}\n        target: 80`,
    () => `host_ip: ::1\n        published: 80-${81 + pick(9)}`,
    () => 'target: 80\n        name: |\n          a\n\n          - target: 1\n        x-more:\n          port: 1',
    () => '80:80',
    () => '"443"',
  ];
  const list = () => Array.from({ length: 1 + pick(5) }, () => `      - ${items[pick(items.length)]()}\n`).join('');
  for (let round = 0; round < 50; round++) {
    const services = ['a', 'b'].map((name) => `  ${name}:\n    ports:\n${list()}${pick(2) ? '    tty: true\n' : ''}`);
    const text = `x-text: |\n  services:\n    ports:\n${list()}`;
    const yaml = `name: shop\nservices:\n${services.join('')}${pick(2) ? text : ''}`;
    assert.equal(await parseConfig(yaml, noJson), parse(yaml));
  }
});

test("Compose's warnings are kept, except those that only Swarm honours a key, or that `version` is obsolete", () => {
  const warning = (text) => `time="2027-01-09T16:41:05Z" level=warning msg=${JSON.stringify(text)}\n`;
  const unset = warning('The "Swarm" variable is not set. Defaulting to a blank string.');
  const ofSwarm = [
    'service "agent": deploy.mode: deploy.mode is only honored in Swarm mode',
    'service "agent": ports[9100/tcp].mode: ports[].mode: host is only honored by the Swarm routing mesh',
    'service "agent": deploy.placement: deploy.placement is only honored by the Swarm scheduler',
  ];
  assert.is(withoutNeedlessWarnings(ofSwarm.map(warning).toSpliced(1, 0, unset).join('')), unset);
  const obsolete = [
    '/shop/compose.yaml: `version` is obsolete',
    '/shop/compose.yaml: the attribute `version` is obsolete, it will be ignored, please remove it to avoid potential confusion',
  ];
  assert.is(withoutNeedlessWarnings(obsolete.map(warning).toSpliced(1, 0, unset).join('')), unset);
});

test.run();
