// The ways in which a compose file asks for a GPU, and what a deployment says if no node has one.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parseGpuNeeds } from '../../../../../cluster/objects/kinds/gpu-requests.ts';
import { imageConfigOf } from '../../../../../cluster/objects/records/images/image-config.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { unplaceable } from '../../../../../runtime/admin/deploy/preflight/unplaceable.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const surroundings = {
  imageOf: (service) => `${service}:1`,
  directory: '/ai',
  read: () => [],
  variable: () => undefined,
  claims: new Map(),
  headless: new Map(),
  isPortable: false,
  level: 12,
  className: 'local',
};
const uuid = 'GPU-0a1b2c3d-0000-4000-8000-000000000000';

function translated(services, changes = {}) {
  const volumes = { models: {}, cache: {} };
  const { plan, refusals, warnings } = translate({ name: 'ai', services, volumes }, { ...surroundings, ...changes });
  const unit = (name) => plan.units.find((each) => each.name === name);
  const template = (name) => unit(name).workload.spec.template;
  return { plan, refusals, warnings, unit, template };
}
const needsIn = ({ metadata }) => JSON.parse(metadata?.annotations?.['shoal.dev/gpu-needs'] ?? '{}');
const sharesIn = ({ spec }) => spec.containers.map(({ resources }) => resources?.limits?.['shoal.dev/shared-gpu']);
const reserving = (...devices) => ({ deploy: { resources: { reservations: { devices } } } });
const device = (source, target = source) => ({ source, target, permissions: 'rwm' });
const mounts = (...names) => ({ volumes: names.map((source) => ({ type: 'volume', source, target: `/${source}` })) });
const allGpus = { gpus: [{ count: -1 }] };
const tied = (path) => ({ devices: [path], deploy: { placement: { constraints: ['node.hostname == attic'] } } });
const withEnv = (...Env) => ({ configOf: () => imageConfigOf({ Env }) });

test('every spelling becomes a share, and updates by stopping first', () => {
  const cases = [
    [allGpus, { nvidia: 'all' }],
    [reserving({ capabilities: ['gpu'] }), { nvidia: 'all' }],
    [reserving({ driver: 'nvidia', count: 2, capabilities: ['gpu', 'compute', 'video'] }), { nvidia: 2 }, '2'],
    [reserving({ device_ids: ['0,3', uuid], capabilities: ['gpu'] }), { nvidia: ['0', '3', uuid] }, '3'],
    [reserving({ driver: 'cdi', device_ids: ['nvidia.com/gpu=all'] }), { nvidia: 'all' }],
    [{ devices: [device('nvidia.com/gpu=1'), device('nvidia.com/gpu=0')] }, { nvidia: ['1', '0'] }, '2'],
    [{ devices: ['amd.com/gpu=0'] }, { cdi: ['amd.com/gpu=0'] }],
    [{ runtime: 'nvidia', environment: { NVIDIA_VISIBLE_DEVICES: '1' } }, { nvidia: ['1'] }],
    [{ runtime: 'nvidia', environment: { NVIDIA_VISIBLE_DEVICES: '1' }, gpus: [{ count: 1 }] }, { nvidia: 1 }],
    [{ devices: [device('/dev/dri/'), '/dev/kfd'] }, { files: ['/dev/dri:/dev/dri:rwm', '/dev/kfd:/dev/kfd:rwm'] }],
  ];
  for (const [model, need, amount = '1'] of cases) {
    const { refusals, warnings, unit, template } = translated({ model });
    assert.equal([refusals, warnings], [[], []]);
    assert.equal([needsIn(template('model')), sharesIn(template('model'))], [{ model: need }, [amount]]);
    assert.equal(unit('model').workload.spec.strategy, { type: 'Recreate' });
    assert.is(template('model').spec.volumes, undefined, 'it needs no folder of the node');
  }
});

test('replicas stop one at a time, unless the file says start-first', () => {
  const strategyOf = (deploy) => translated({ model: { ...allGpus, deploy } }).unit('model').workload.spec.strategy;
  assert.equal(strategyOf({ replicas: 2 }).rollingUpdate, { maxSurge: 0, maxUnavailable: 1 });
  assert.equal(strategyOf({ update_config: { order: 'start-first' } }).rollingUpdate, {
    maxSurge: 1,
    maxUnavailable: 0,
  });
});

test("runtime: nvidia follows the file's variable, and else the image's", () => {
  const outcome = (environment, changes) => {
    const { template, warnings } = translated({ model: { runtime: 'nvidia', environment } }, changes);
    return [needsIn(template('model')).model?.nvidia, warnings.length];
  };
  assert.equal(outcome({}, withEnv('NVIDIA_VISIBLE_DEVICES=all')), ['all', 0]);
  assert.equal(outcome({ NVIDIA_VISIBLE_DEVICES: 'void' }, withEnv('NVIDIA_VISIBLE_DEVICES=all')), [undefined, 0]);
  assert.equal(outcome({}, withEnv('PATH=/bin')), [undefined, 1]);
  const unasked = translated({ web: {} }, withEnv('NVIDIA_VISIBLE_DEVICES=all')).template('web');
  assert.equal([needsIn(unasked), sharesIn(unasked)], [{}, [undefined]]);
});

test("what can't be handed over is refused by its key", () => {
  const cases = [
    [{ runtime: 'runsc' }, 'runtime: this needs a RuntimeClass'],
    [{ gpus: [{ driver: 'amd' }] }, 'gpus: expected the driver nvidia or cdi'],
    [{ gpus: [{ options: { virtualization: 'false' } }] }, "gpus: a driver's options"],
    [{ gpus: [{ count: 1000 }] }, 'gpus: expected a count'],
    [{ gpus: [{ device_ids: ['MIG-1'] }] }, 'gpus: MIG devices'],
    [{ gpus: [{ count: 1 }, { device_ids: ['1'] }] }, 'gpus: ask either'],
    [reserving({ capabilities: ['tpu'] }), 'devices: NVIDIA\'s driver has no capability "tpu"'],
    [{ devices: ['/dev/dri', '/dev/ttyUSB0'] }, 'devices: devices belong to one node'],
  ];
  for (const [model, text] of cases) assert.match(translated({ model }).refusals.join(), text);
  assert.match(
    translated({ model: allGpus }, { level: 11 }).refusals.join(),
    'gpus: this needs a Shoal cluster at feature level 12',
  );
});

test('any request is either refused, or written in a form that nodes accept', () => {
  const random = createRandom(1);
  const pick = (...choices) => choices[random.below(choices.length)];
  const id = () => pick('0', '007', '', ' 1', 'all', uuid, 'GPU-x', '0:1', '1,,2', 'a.b/c=d', 'nvidia.com/gpu=', '"');
  for (let round = 0; round < 300; round++) {
    const request = {
      driver: pick('', 'nvidia', 'cdi'),
      count: pick(-2, -1, 0, 1.5, 2, 'all'),
      device_ids: pick([], [id()], [id(), id()]),
    };
    const model = pick({ gpus: [request] }, { runtime: 'nvidia', environment: { NVIDIA_VISIBLE_DEVICES: id() } });
    const { refusals, template } = translated({ model });
    const written = template('model').metadata.annotations['shoal.dev/gpu-needs'] ?? '{}';
    assert.ok(refusals.length > 0 || parseGpuNeeds(written) !== null, JSON.stringify(model));
  }
});

test('a volume group carries the need, and only the service that asks gets the GPU', () => {
  const { template, unit } = translated({
    model: { ...allGpus, ...mounts('models') },
    loader: mounts('models', 'cache'),
    web: mounts('cache'),
    apart: {},
  });
  for (const each of [template('loader'), template('web'), unit('web').seed.job.spec.template])
    assert.equal([needsIn(each), sharesIn(each)], [{ model: { nvidia: 'all' } }, [undefined]]);
  assert.equal(needsIn(template('apart')), {});
});

test("a service in another's network brings its need into the pod", () => {
  const { template } = translated({ vpn: {}, model: { ...allGpus, network_mode: 'service:vpn' } });
  assert.equal([needsIn(template('vpn')), sharesIn(template('vpn'))], [{ model: { nvidia: 'all' } }, [undefined, '1']]);
});

test('a tied service of the previous release keeps its device as it has it', () => {
  for (const path of ['/dev/dri', '/dev/dri/']) {
    const media = tied(path);
    const before = translated({ media }, { level: 11 });
    assert.is(before.template('media').metadata.annotations['shoal.dev/devices'], `${path}:${path}:rwm`);
    const after = translated({ media }, { workloads: [before.unit('media').workload] });
    assert.equal(after.template('media'), before.template('media'));
    assert.equal(sharesIn(translated({ media }).template('media')), ['1']);
  }
});

test('a tied service gets a device that is no GPU as any other', () => {
  const media = tied('/dev/dri');
  const having = (...files) => ({ gpuFilesOn: (node) => (node === 'attic' ? files : undefined) });
  const plain = translated({ media }, having()).template('media');
  assert.equal(plain, translated({ media }, { level: 11 }).template('media'));
  const sharing = translated({ media }, having('/dev/dri/renderD128'));
  assert.equal(sharesIn(sharing.template('media')), ['1']);
  const later = translated({ media }, { ...having(), workloads: [sharing.unit('media').workload] });
  assert.equal(later.template('media'), sharing.template('media'), "a driver that isn't loaded changes nothing");
});

test('a cluster without the GPU blames the key, and says what each node lacks', () => {
  const node = (name, state) => {
    const gpus = {
      cards: [{ vendor: 'nvidia', id: uuid, model: 'L4' }],
      nvidia: { state, version: '1' },
      files: [],
      cdi: [],
    };
    return { metadata: { name, annotations: state ? { 'shoal.dev/gpus': JSON.stringify(gpus) } : {} } };
  };
  const { plan } = translated({ model: { ...allGpus, ...mounts('models') }, web: mounts('models') });
  assert.equal(unplaceable(plan, [node('a'), node('b', 'cdi-off')], []), [
    'services.model.gpus: no node that it may run on has the GPU (a has no NVIDIA GPU; b has a container engine without CDI); see `shoal status`',
  ]);
  const [troubled, workloads] = [[node('b', 'mismatch')], plan.units.map(({ workload }) => workload)];
  assert.match(unplaceable(plan, troubled, workloads).join(), 'b has an upgraded NVIDIA driver that needs a reboot');
  assert.equal(unplaceable(plan, troubled, workloads, workloads), [], "a service that doesn't change is no obstacle");
  const nodes = [node('a'), node('b', 'ready')];
  assert.equal(unplaceable(plan, nodes, []), []);
  const annotations = {
    'volume.kubernetes.io/selected-node': 'a',
    'volume.kubernetes.io/storage-provisioner': 'local.shoal.dev',
  };
  assert.match(
    unplaceable(plan, nodes, [{ metadata: { name: 'models', annotations } }]).join(),
    "services.model.gpus: the volume models can't leave the node a, which has no NVIDIA GPU",
  );
});

test.run();
