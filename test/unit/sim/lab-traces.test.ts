// The trace importers, on made-up rows in the published formats and as spreadsheets save them.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { requestOf } from '../../../cluster/objects/kinds/requests.ts';
import { createRandom } from '../../../cluster/random.ts';
import { BadInput } from '../../../sim/world/artefact.ts';
import { parseDate, parseNumber } from '../../../sim/scenario/csv/cells.ts';
import { readTrace, sha256 } from '../../../sim/scenario/csv/read.ts';
import { lanlFailures, replayLanl } from '../../../sim/lab/traces/lanl.ts';
import { alibaba2018Nodes, openbNodes } from '../../../sim/lab/traces/nodes.ts';
import { dlrmPods, openbPods } from '../../../sim/lab/traces/pods.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-traces-')),
  file = join(dir, 't.csv');
test.after(() => rmSync(dir, { recursive: true }));

function read(content, format) {
  writeFileSync(file, content);
  return readTrace(file, format);
}

const nodes = 'sn,cpu_milli,memory_mib,gpu,model\nn1,8000,1024,2,T4\nn2,4000,512,0,\n';

test('nodes read the same however a spreadsheet saved them', () => {
  const { items } = read(nodes, openbNodes());
  assert.equal(
    items.map(({ name, capacity }) => [name, capacity.cpuMilli, capacity.memoryBytes, capacity.extended]),
    [
      ['n1', 8_000, 2 ** 30, { 'nvidia.com/gpu': '2' }],
      ['n2', 4_000, 2 ** 29, { 'nvidia.com/gpu': '0' }],
    ],
  );
  const variants = [
    `\ufeff${nodes.replaceAll('\n', ',,\r\n')},,,,\r\n`,
    `sep=;\n${nodes.replaceAll(',', ';').replace('8000', '8.000,00')}`,
    Buffer.from(`\ufeff${nodes.replaceAll(',', '\t')}`, 'utf16le'),
    Buffer.from(`Größen\n\n${nodes}`),
    nodes.replace('8000', '"8,000"').replace('cpu_milli', ' CPU milli'),
  ];
  for (const variant of variants) assert.equal(read(variant, openbNodes()).items, items);
  assert.throws(() => read(Buffer.from(`Größen\n\n${nodes}`, 'latin1'), openbNodes()), /not in UTF-8.*Windows-1252/);
});

test('rows left out are recorded, and doubtful values stop the import', () => {
  const text = `${nodes}n3,,1,1,\nn4,,1,1,\nn1,1,1,1,\nn5\n`;
  assert.equal(read(text, openbNodes()).provenance, {
    file,
    sha256: sha256(text),
    rowsUsed: 2,
    leftOut: [
      { reason: 'cpu_milli is empty', rows: 3, lines: '4-5,7' },
      { reason: 'a later row for the same machine', rows: 1, lines: '6' },
    ],
  });
  assert.throws(
    () => read(nodes.replaceAll(',', ';').replace('4000', '4.000'), openbNodes()),
    /t.csv:3: cpu_milli is "4.000"/,
  );
  assert.throws(() => read(nodes.replace('8000', '8,000'), openbNodes()), /t.csv:2: expected 5 cells/);
  assert.throws(() => read(nodes, openbPods()), /expected a CSV file with the columns cpu_milli/);
});

test('pods that only fill a cluster need no times, and no pod needs gpu_spec', () => {
  const five = 'name,cpu_milli,memory_mib,num_gpu,gpu_milli\np,500,1,1,460\n';
  assert.equal(
    read(five, openbPods(false)).items.map(({ template }) => requestOf(template).others[0][1]),
    [460],
  );
  assert.throws(() => read(five, openbPods()), /t.csv:1: .*; it lacks creation_time, deletion_time; add "fill"/);
  assert.throws(() => read(five.replace('num_gpu', 'gpus'), openbPods(false)), /; it lacks num_gpu$/);
  assert.is(
    read('cpu_milli,memory_mib,num_gpu,gpu_milli,creation_time,deletion_time\n1,1,0,0,2,9\n', openbPods()).items[0]
      .untilMs,
    9_000,
  );
  const instance = 'app_name,role,cpu_request,gpu_request,memory_request,max_instance_per_node\na,HN,2,1,1,-1\n';
  assert.is(read(instance, dlrmPods(false)).items.length, 1);
});

test('machines of 2018, GPU tasks and DLRM instances', () => {
  const [machine] = read('m_9,0,7,3,16,50,USING\n', alibaba2018Nodes(1_000)).items;
  assert.equal([machine.capacity.memoryBytes, machine.labels['topology.kubernetes.io/zone']], [500, '3']);
  const tasks = read(
    'cpu_milli,memory_mib,num_gpu,gpu_milli,gpu_spec,creation_time,deletion_time\n' +
      '500,1,1,70,A|B,2,9\n500,1,4,1000,,2,9\n500,1,2,700,,2,9\n',
    openbPods(),
  ).items;
  assert.equal(
    tasks.map(({ template, untilMs }) => [requestOf(template).others[0][1], untilMs]),
    [
      [70, 9_000],
      [4_000, 9_000],
    ],
  );
  assert.match(JSON.stringify(tasks[0].template.spec.affinity), '["A","B"]');
  const instances = read(
    'app_name,role,cpu_request,gpu_request,memory_request,max_instance_per_node,creation_time,' +
      'deletion_time\na,HN,2,1,1.5,-1,,\na,CN,2,0,1.0,3,1.5,\n',
    dlrmPods(),
  ).items;
  assert.equal(
    instances.map(({ template, fromMs, untilMs }) => [
      template.service.maxPerNode,
      requestOf(template).memoryBytes / 2 ** 30,
      fromMs,
      untilMs,
    ]),
    [
      [undefined, 1.5, 0, Infinity],
      [3, 1, 1_500, Infinity],
    ],
  );
});

test('LANL failures keep their spacing and cover a larger cluster', () => {
  const { items } = read(
    'System,nodes,nodenumz,Prob Started (mm/dd/yy hh:mm),Down Time\n' +
      '1,2,0,12/31/99 23:00,5\n1,2,1,1/1/2000 12:30 AM,7\n2,2,1,1/1/2000 0:40,7\n1,2,0,1/1/2000 1:00,1\n',
    lanlFailures(1),
  );
  const outages = [...replayLanl(items, ['a', 'b', 'c'], 7_200_000, { u32: () => 0, below: () => 1 })];
  assert.equal(
    outages.map(({ node, fromMs, untilMs }) => [node, fromMs / 60_000, untilMs / 60_000]),
    [
      ['b', 0, 5],
      ['a', 90, 97],
      ['c', 90, 97],
    ],
  );
  assert.is(parseDate('21/6/2005 10:54'), null);
});

test('numbers and dates survive common locales, and damaged files never crash the reader', () => {
  const random = createRandom(1);
  for (let i = 0; i < 200; i++) {
    const value = random.below(10 ** random.between(1, 9)) / 100,
      ms = random.below(2e9) * 1000;
    for (const locale of ['en-US', 'de-DE', 'fr-FR', 'de-CH']) {
      assert.is(parseNumber(value.toLocaleString(locale, { minimumFractionDigits: 2 }), ';'), value);
    }
    for (const locale of ['en-US', 'de-DE', 'sv-SE']) {
      assert.is(parseDate(new Date(ms).toLocaleString(locale, { timeZone: 'UTC' }).replace(',', '')), ms);
    }
    try {
      read(
        [...nodes].map((sign) => (random.chance(1, 40) ? '",;\n\0-e'[random.below(7)] : sign)).join(''),
        openbNodes(),
      );
    } catch (error) {
      assert.instance(error, BadInput);
    }
  }
});

test.run();
