// Finding GPUs and handing them over, on a made-up root folder with stand-ins for NVIDIA's tools.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { createRandom } from '../../../../cluster/random.ts';
import { openDevices } from '../../../../runtime/engines/devices.ts';
import { devicePlugin, registration } from '../../../../runtime/engines/devices/messages.ts';
import { createCdiFile } from '../../../../runtime/engines/gpus/cdi-file.ts';
import { nvidiaTool } from '../../../../runtime/engines/gpus/nvidia-smi.ts';
import { parseCards } from '../../../../runtime/engines/gpus/nvidia.ts';
import { connectGrpc } from '../../../../runtime/host/grpc/client.ts';
import { serve, serveGrpc } from '../../../../runtime/host/grpc/server.ts';
import { openKubeletRoot } from '../../../../runtime/host/kubelet-dirs.ts';
import { defaultSettings, writeSettings } from '../../../../runtime/peer/settings.ts';
import { until } from '../../../until.ts';

const test = suite('GPUs');
const [shared, exclusive] = ['shoal.dev/shared-gpu', 'nvidia.com/gpu'];
let dir;
let root;
let kubeletRoot;
let port;
let events;
let driver;
let ops = 0;

function put(path, text = '') {
  fs.mkdirSync(dirname(join(root, path)), { recursive: true });
  fs.writeFileSync(join(root, path), text);
}
function putDevice(path, files, driverName) {
  for (const [name, text] of Object.entries(files)) put(join(path, name), `${text}\n`);
  fs.symlinkSync(`../drivers/${driverName}`, join(root, path, 'driver'));
}
function putRenderDevice(name, vendor, driverName) {
  put(`dev/dri/${name}`);
  putDevice(`sys/class/drm/${name}/device`, { vendor, device: '0x46d1' }, driverName);
}
const putPciCard = (driverName = 'nvidia') =>
  putDevice('sys/bus/pci/devices/0000:01:00.0', { vendor: '0x10de', class: '0x030000' }, driverName);

const library = () => `/usr/lib/libcuda.so.${driver.library}`;
const cdiPath = () => join(root, 'var/run/cdi/shoal-gpu.json');
const trouble = (state) => async () => ({ ok: false, state, detail: 'it said so' });

async function smi() {
  const rows = driver.usedMiB.map((used, index) => `GPU-${index}, ${driver.version}, 24576, ${used}, NVIDIA L4\n`);
  return driver.smi?.() ?? { ok: true, output: rows.join('') };
}
async function toolkit() {
  driver.generated++;
  const containerEdits = { mounts: [{ hostPath: library() }], additionalGids: [44] };
  return (
    driver.toolkit?.() ?? {
      ok: true,
      output: JSON.stringify({ cdiVersion: '0.7.0', kind: 'shoal.dev/gpu', containerEdits }),
    }
  );
}

async function startPeer(hasCdi = true) {
  port?.close();
  events = [];
  kubeletRoot = await openKubeletRoot({ dir, settings: {}, defaults: null, log() {} });
  const gpus = { root, hasCdi, smi, cdiFile: createCdiFile(root, toolkit) };
  port = await openDevices({ dir, kubeletRoot, cdiDirs: null, gpus, deliver: (event) => events.push(event), log() {} });
}
const found = () => until('the first look', () => events.findLast(({ event }) => event.gpus)?.event.gpus);

async function allocate(pod, request, livePods = []) {
  const op = `op-${ops++}`;
  port.allocate(op, { pod, container: 'main', successorOf: [], livePods, ...request });
  const { event } = await until('the answer', () => events.find((each) => each.op === op));
  return event.access ?? event.message;
}
const namesOf = (answer) => answer.cdiDevices?.map((name) => name.replace('shoal.dev/gpu=GPU-', '')).join() ?? answer;
const share = async (pod, nvidia, live, heldCounts) =>
  namesOf(await allocate(pod, { counts: { [shared]: 1 }, gpu: { nvidia }, heldCounts }, live));
const hold = async (pod, count, live) => namesOf(await allocate(pod, { counts: { [exclusive]: count } }, live));

test.before.each(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'shoal-gpu-'));
  writeSettings(dir, defaultSettings());
  root = join(dir, 'root');
  driver = { version: '580', library: '580', usedMiB: [0, 0], generated: 0 };
  for (const path of ['dev/nvidia-uvm', library()]) put(path);
});
test.after.each(() => {
  port?.close();
  port = undefined;
  fs.rmSync(dir, { recursive: true });
});

test("a node lists NVIDIA's cards, real render devices and other vendors' CDI names", async () => {
  putRenderDevice('renderD128', '0x8086', 'i915');
  put('dev/kfd');
  put('etc/cdi/amd.json', JSON.stringify({ kind: 'amd.com/gpu', devices: [{ name: '0' }] }));
  put('etc/cdi/nvidia.json', JSON.stringify({ kind: 'nvidia.com/gpu', devices: [{ name: 'all' }] }));
  await startPeer();
  assert.equal(JSON.parse(JSON.stringify(await found())), {
    cards: [
      { vendor: 'nvidia', id: 'GPU-0', model: 'NVIDIA L4', memoryBytes: 24 * 2 ** 30 },
      { vendor: 'nvidia', id: 'GPU-1', model: 'NVIDIA L4', memoryBytes: 24 * 2 ** 30 },
      { vendor: 'intel', id: '/dev/dri/renderD128', model: 'i915 0x46d1' },
    ],
    nvidia: { state: 'ready', version: '580' },
    files: ['/dev/dri/renderD128', '/dev/kfd'],
    cdi: ['amd.com/gpu=0'],
  });
});

test('a virtual render device and a card for virtual machines are no GPUs', async () => {
  putRenderDevice('renderD128', '0x1af4', 'virtio-pci');
  putPciCard('vfio-pci');
  driver.smi = trouble('missing');
  await startPeer();
  assert.equal(await found(), { cards: [], nvidia: undefined, files: [], cdi: [] });
});

test('each obstacle has its own state, and keeps the cards from containers', async () => {
  putPciCard();
  const cases = [
    ['missing', { smi: trouble('missing') }],
    ['late', { smi: trouble('late') }],
    ['mismatch', { smi: trouble('mismatch') }],
    ['toolkit-missing', { toolkit: trouble('missing') }],
    ['toolkit-failed', { toolkit: async () => ({ ok: true, output: 'no JSON' }) }],
    ['cdi-off', {}],
  ];
  for (const [state, changes] of cases) {
    Object.assign(driver, { smi: undefined, toolkit: undefined }, changes);
    await startPeer(state !== 'cdi-off');
    assert.is((await found()).nvidia.state, state);
    assert.match(await share('a', 'all'), "can't allocate shoal.dev/shared-gpu: this node has");
  }
});

test('a late driver is used as soon as it answers', async () => {
  putPciCard();
  driver.smi = trouble('late');
  await startPeer();
  await found();
  driver.smi = undefined;
  assert.is(await share('a', 'all'), '0,1');
  assert.is((await found()).nvidia.state, 'ready');
});

test('a hung driver holds up neither the start nor /dev/dri', async () => {
  putRenderDevice('renderD128', '0x8086', 'i915');
  put('dev/dri/card0');
  driver.smi = () => new Promise(() => undefined);
  await startPeer();
  const { devices } = await allocate('a', { counts: { [shared]: 1 }, gpu: { files: ['/dev/dri:/dev/gpu:rw'] } });
  assert.equal(devices, [
    { source: '/dev/dri/card0', target: '/dev/gpu/card0', permissions: 'rw' },
    { source: '/dev/dri/renderD128', target: '/dev/gpu/renderD128', permissions: 'rw' },
  ]);
});

test('the CDI file is written again only if it is stale, and older engines can read it', async () => {
  await startPeer();
  const { groups } = await allocate('a', { counts: { [shared]: 1 }, gpu: { nvidia: 1 } });
  const spec = () => JSON.parse(fs.readFileSync(cdiPath(), 'utf8'));
  assert.equal([groups, spec().cdiVersion, spec().containerEdits.additionalGids], [[44], '0.6.0', undefined]);
  const changes = [
    () => undefined,
    () => fs.rmSync(cdiPath()),
    () => (driver.version = '595'),
    () => put('dev/nvidia-modeset'),
    () => {
      fs.rmSync(join(root, library()));
      driver.library = '595';
      put(library());
    },
  ];
  for (const [index, change] of changes.entries()) {
    change();
    await share('a', 1);
    assert.equal([driver.generated, spec().containerEdits.mounts], [index + 1, [{ hostPath: library() }]]);
  }
});

test('a count gets the least used cards, and keeps them across restarts', async () => {
  driver.usedMiB = [9000, 200, 0];
  await startPeer();
  const live = ['a', 'b'];
  assert.equal([await share('a', 1, live), await share('b', 1, live)], ['1', '2']);
  driver.usedMiB = [0, 20000, 0];
  await startPeer();
  assert.is(await share('a', 1, live), '1');
});

test('a card is either held by one pod or open to sharers', async () => {
  driver.usedMiB = [0, 0, 0];
  await startPeer();
  const live = ['holder', 'later', 'all'];
  assert.is(await hold('holder', 1, live), '0');
  assert.is(await share('all', 'all', live, { holder: 1, later: 1 }), '1', 'a pod that has not started keeps its card');
  assert.is(await hold('later', 1, live), '2');
  assert.match(await share('named', ['0'], live), 'the GPU 0 is held by a pod');
  assert.match(await hold('third', 1, live), 'requested: 1, healthy and free: 0');
  assert.is(await hold('third', 2, ['later']), '0,1');
});

test("NVIDIA's plugin takes over nvidia.com/gpu, and only its whole cards are kept from sharers", async () => {
  await startPeer();
  let ids = ['GPU-0', 'GPU-1'];
  let send;
  const list = () => send({ devices: ids.map((id) => ({ id, health: 'Healthy' })) });
  const stop = await serveGrpc(join(kubeletRoot, 'device-plugins/gpu.sock'), [
    serve(devicePlugin, {
      GetDevicePluginOptions: () => ({}),
      ListAndWatch(_, to) {
        send = to;
        list();
      },
      Allocate: ({ containers: [asked] }) => ({ containers: [{ cdiDevices: [{ name: `plugin ${asked.ids}` }] }] }),
    }),
  ]);
  const client = connectGrpc(join(kubeletRoot, 'device-plugins/kubelet.sock'));
  const pluginOffers = (what) => until(what, () => events.at(-1)?.event.gpus?.nvidia.plugin === what);
  try {
    await client.call(
      registration,
      'Register',
      { version: 'v1beta1', endpoint: 'gpu.sock', resource: exclusive },
      60_000,
    );
    await pluginOffers('cards');
    assert.is(await share('one', 1, []), '0');
    assert.is(await hold('holder', 1, ['one']), 'plugin GPU-1');
    assert.is(await share('all', 'all', ['one', 'holder']), '0');
    ids = ['GPU-0::0', 'GPU-0::1'];
    list();
    await pluginOffers('slices');
    assert.is(await hold('slice', 1, ['one']), 'plugin GPU-0::0');
    assert.is(await share('all', 'all', ['slice'], { slice: 1 }), '0,1');
  } finally {
    client.close();
    stop();
  }
});

test("a tool's complaint becomes a state, and one that doesn't end is hung", async () => {
  const tool = nvidiaTool('sh', 60_000);
  const stateOf = async (said, code) => (await tool(['-c', 'echo "$0"; exit $1', said, `${code}`])).state;
  assert.is(await stateOf('Failed to initialize NVML: Driver/library version mismatch', 18), 'mismatch');
  assert.is(await stateOf("NVIDIA-SMI has failed because it couldn't communicate with the NVIDIA driver.", 9), 'late');
  assert.is(await stateOf("NVIDIA-SMI couldn't find libnvidia-ml.so library in your system.", 12), 'missing');
  assert.is(await stateOf('Unable to determine the device handle for GPU0', 15), 'failed');
  assert.is(await stateOf('WARNING: infoROM is corrupted at gpu 0000:01:00.0', 14), undefined);
  assert.is((await nvidiaTool('sleep', 20)(['1000'])).state, 'hung');
  assert.is((await nvidiaTool('no-such-nvidia-tool')([])).state, 'missing');
});

test('the list of cards survives missing values, warnings and commas', () => {
  const random = createRandom(1);
  const pick = (...choices) => choices[random.below(choices.length)];
  for (let round = 0; round < 200; round++) {
    const cards = Array.from({ length: random.between(1, 8) }, (_, index) => ({
      vendor: 'nvidia',
      id: `GPU-${index}`,
      model: pick('NVIDIA GB10', 'Tesla T4, rev 2'),
      memoryBytes: pick(undefined, 2 ** 34),
    }));
    const rows = cards.flatMap(({ id, model, memoryBytes }) => [
      `${id}, 580, ${memoryBytes ? 16384 : pick('[N/A]', '[Not Supported]')}, ${pick(0, '[N/A]')}, ${model}`,
      ...pick([], [''], ['WARNING: infoROM is corrupted at gpu 0000:01:00.0']),
    ]);
    assert.equal(parseCards(rows.join(pick('\n', '\r\n'))).cards, cards);
  }
  assert.is(parseCards('GPU-0, 580, 1, 0, A\n[GPU is lost], 580, [N/A], [N/A], B'), null);
});

test.run();
