// Stand-ins for resizing a pod in place. A size is `CPU_REQUEST CPU_LIMIT MEMORY_REQUEST MEMORY_LIMIT`, in millicores
// and MiB, with `-` for none.

import { expect } from './expect.ts';
import { conditionOf, container, isReady, podSpec, runPod } from './objects.ts';
import { standIn } from './stand-in.ts';

const inCgroups = { containers: 'optional' };
const numbersOf = (size) => size.split(' ').map((word) => (word === '-' ? undefined : Number(word)));

function resourcesOf(size) {
  const [cpuRequest, cpuLimit, memoryRequest, memoryLimit] = numbersOf(size);
  const amounts = (cpu, memory) => (cpu ?? memory) && { cpu: cpu && `${cpu}m`, memory: memory && `${memory}Mi` };
  return { requests: amounts(cpuRequest, memoryRequest), limits: amounts(cpuLimit, memoryLimit) };
}

const containersOf = (sizes) => sizes.map((size, at) => ({ name: `c${at}`, resources: resourcesOf(size) }));

async function start(t, sizes) {
  const securityContext = { runAsNonRoot: true, runAsUser: 1_000, seccompProfile: { type: 'RuntimeDefault' } };
  await runPod(
    t,
    'a',
    podSpec(t, {}, { securityContext, containers: containersOf(sizes).map((each) => container(t, each)) }),
  );
  await expectSizes(t, sizes, 1);
}

/** Once the node says that it has finished, the status and the cgroups must be right without further waiting. */
async function expectSizes(t, sizes, generation) {
  let pod;
  await t.eventually(
    'the node has finished',
    async () => {
      pod = await t.get('pods/a');
      return [
        pod.status.observedGeneration,
        isReady(pod),
        conditionOf(pod, 'PodResizePending'),
        conditionOf(pod, 'PodResizeInProgress'),
      ];
    },
    [generation, true, undefined, undefined],
  );
  const containers = containersOf(sizes);
  const containerStatuses = containers.map((each) => ({
    ...each,
    allocatedResources: each.resources.requests,
    restartCount: 0,
  }));
  expect('the pod', pod, { metadata: { generation }, spec: { containers }, status: { containerStatuses } });
  if (t.cluster.exec) for (const [at, size] of sizes.entries()) await expectCgroup(t, `c${at}`, size);
}

const readCgroup = `cd /sys/fs/cgroup
  if [ -e cpu.max ]; then echo v2; cut -d' ' -f1 cpu.max; cat memory.max cpu.weight
  else echo v1; cat cpu/cpu.cfs_quota_us memory/memory.limit_in_bytes cpu/cpu.shares; fi`;

async function expectCgroup(t, name, size) {
  const [cpuRequest = 0, cpuLimit, , memoryLimit] = numbersOf(size);
  const [version, quota, memory, share] = (await t.exec('a', name, 'sh', '-c', readCgroup)).split('\n');
  const shares = Math.max(2, Math.floor(cpuRequest * 1.024));
  expect(`the CPU quota of ${name}`, quota, cpuLimit ? String(Math.max(1_000, cpuLimit * 100)) : /^(max|-1)$/);
  if (memoryLimit) expect(`the memory limit of ${name}`, Number(memory), memoryLimit * 2 ** 20);
  // Runtimes differ in how they turn shares into a weight.
  if (version === 'v1') expect(`the CPU shares of ${name}`, Number(share), shares);
}

function resizing(first, ...later) {
  return async (t) => {
    await start(t, first);
    for (const [at, sizes] of later.entries()) {
      const patch = { spec: { containers: containersOf(sizes) } };
      expect('as patched', await t.patch('pods/a/resize', patch, 'strategic'), patch);
      await expectSizes(t, sizes, at + 2);
    }
  };
}

const guaranteed = ['20 20 35 35', '22 22 37 37', '24 24 39 39'];

for (const [name, sizes] of Object.entries({
  '[sig-node] Pod InPlace Resize Container guaranteed pods with multiple containers 3 containers - increase cpu & mem on c1, c2, decrease cpu & mem on c3 - net increase':
    ['25 25 40 40', '27 27 42 42', '19 19 34 34'],
  '[sig-node] Pod InPlace Resize Container guaranteed pods with multiple containers 3 containers - increase cpu & mem on c1, decrease cpu & mem on c2, c3 - net decrease':
    ['25 25 40 40', '17 17 32 32', '19 19 34 34'],
  '[sig-node] Pod InPlace Resize Container guaranteed pods with multiple containers 3 containers - increase: CPU (c1,c3), memory (c2, c3) ; decrease: CPU (c2)':
    ['25 25 35 35', '17 17 42 42', '29 29 44 44'],
})) {
  standIn(name, resizing(guaranteed, sizes, guaranteed), inCgroups);
}

standIn(
  '[sig-node] Pod InPlace Resize Container burstable pods - extended 6 containers - various operations performed (including adding limits and requests)',
  resizing(
    ['20 - - -', '- - 35 -', '20 - 35 -', '20 - - -', '- - 35 -', '- - - -'],
    ['25 35 - -', '- - 30 50', '20 - 30 -', '15 - 35 -', '20 - 40 -', '20 - 35 -'],
  ),
  inCgroups,
);

// Both sizes come to the same cgroup values, and the status must still follow the spec.
standIn(
  '[sig-node] Pod InPlace Resize Container burstable pods - extended resize with equivalents',
  resizing(['2 10 - -'], ['1 5 - -'], ['2 10 - -']),
  inCgroups,
);

standIn(
  '[sig-node] Pod InPlace Resize Container resize pod via the replace endpoint',
  async (t) => {
    const size = '25 - 40 -';
    await start(t, ['20 - 35 -']);
    await t.update('pods/a/resize', ({ spec }) => (spec.containers[0].resources = resourcesOf(size)));
    await expectSizes(t, [size], 2);
    await t.eventually(
      'the subresource shows the pod',
      async () => JSON.stringify(await t.get('pods/a/resize')) === JSON.stringify(await t.get('pods/a')),
    );
  },
  inCgroups,
);
