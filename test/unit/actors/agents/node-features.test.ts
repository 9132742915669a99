// Decisions and parsers behind profiles, resize accounting, the kubelet's flags and its statistics.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { profilesOf } from '../../../../actors/agents/pod/profiles.ts';
import { measureEmptyDirs } from '../../../../actors/agents/pod/volumes/measure.ts';
import { appArmorPrefix } from '../../../../cluster/objects/kinds/apparmor.ts';
import {
  cpuQuotaUs,
  cpuShares,
  milliOfQuota,
  milliOfShares,
} from '../../../../cluster/objects/values/cgroup-values.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { requestOf } from '../../../../cluster/objects/kinds/requests.ts';
import { mergeKubeletFlags } from '../../../../runtime/cli/start/kubelet-flags.ts';
import { parseInterfaces } from '../../../../runtime/host/counters.ts';
import { confinement } from '../../../../runtime/engines/docker/confinement.ts';
import { usageDetails } from '../../../../runtime/engines/docker/usage-details.ts';

test("AppArmor: the container's field wins over its annotation, and that over the pod's field", () => {
  const field = (type) => ({ securityContext: { appArmorProfile: { type } } });
  const containers = [{ name: 'a', ...field('Unconfined') }, { name: 'b' }, { name: 'c' }];
  const annotations = { [`${appArmorPrefix}a`]: 'localhost/a', [`${appArmorPrefix}b`]: 'localhost/b' };
  const pod = { metadata: { annotations }, spec: { containers, ...field('RuntimeDefault') } };
  assert.equal(
    containers.map((each) => profilesOf(pod, each, { appArmor: true }).appArmor),
    ['unconfined', 'localhost/b', 'runtime/default'],
  );
});

test('Docker gets an AppArmor profile only if it enforces them', async () => {
  const confine = (...SecurityOptions) =>
    confinement({ info: async () => ({ SecurityOptions }) }, { security: { appArmor: 'localhost/strict' } });
  assert.equal((await confine('name=apparmor')).SecurityOpt, ['apparmor=strict']);
  assert.match(await confine('name=rootless').catch(String), 'Cannot enforce AppArmor');
});

test('a pod holds the largest of its requests, unless the node has refused the latest', () => {
  const held = (desired, actual, ...conditions) =>
    requestOf({
      metadata: { generation: 3 },
      spec: { containers: [{ name: 'a', resources: { requests: { cpu: desired } } }] },
      status: { conditions, containerStatuses: [{ name: 'a', resources: { requests: { cpu: actual } } }] },
    }).cpuMilli;
  const refused = (observedGeneration) => ({ type: 'PodResizePending', reason: 'Infeasible', observedGeneration });
  assert.equal(
    [held('1', '2'), held('3', '2'), held('3', '2', refused(3)), held('3', '2', refused(2))],
    [2000, 3000, 2000, 3000],
  );
});

test('cgroup values convert back to the CPU that they came from', () => {
  for (let milli = 10; milli <= 8_000; milli++) {
    assert.equal([milliOfShares(cpuShares(milli)), milliOfQuota(cpuQuotaUs(milli))], [milli, milli]);
  }
});

test('an emptyDir that fails to be measured is reported, and the others still count', () => {
  const events = [],
    sizes = [];
  const volumes = {
    call: (reply, { names: [name] }) =>
      reply(name === 'deep' ? { ok: false, message: 'too deep' } : { ok: true, bytes: { [name]: 7 } }),
  };
  const services = { host: { ports: { volumes }, expect: (_port, _ms, done) => done } };
  const pod = { metadata: { uid: 'a' }, spec: { volumes: ['deep', 'flat'].map((name) => ({ name, emptyDir: {} })) } };
  measureEmptyDirs(services, { event: (_pod, ...words) => events.push(words.join(' ')) }, pod, (bytes) =>
    sizes.push(bytes),
  );
  assert.equal(sizes, [{ flat: 7 }]);
  assert.match(events.join('\n'), /^Warning FailedDiskUsage Unable to measure volume "deep".*: too deep$/);
});

test('image thresholds keep their stored values, and must be in order', () => {
  assert.equal(mergeKubeletFlags({ imageGcLowThreshold: 50 }, { imageGc: { high: 70, low: 60 } }).imageGc, {
    high: 70,
    low: 50,
  });
  assert.throws(() => mergeKubeletFlags({ imageGcHighThreshold: 70 }, {}), /\(80\) must be less than/);
});

test('/proc/net/dev is read whatever the width of its numbers', () => {
  const random = createRandom(1);
  for (let round = 0; round < 200; round++) {
    const numbers = Array.from({ length: 16 }, () => random.below(10 ** random.between(1, 9)));
    const row = numbers.map((each) => String(each).padStart(7)).join(' ');
    const found = parseInterfaces(`Inter-| Receive\n face |bytes\n    lo:${row}\n  eth0:${row}\n`);
    assert.equal(
      found.map(({ name, receive, transmit }) => [name, Object.values(receive), Object.values(transmit)]),
      [['eth0', numbers.slice(0, 4), numbers.slice(8, 12)]],
    );
  }
});

test("Docker's statistics of cgroup v2 have other names, and no operation counts", async () => {
  const {
    memoryRssBytes,
    memoryCacheBytes,
    disks: [disk],
  } = await usageDetails({
    memory_stats: { stats: { anon: 1, file: 2 } },
    blkio_stats: {
      io_service_bytes_recursive: [{ major: 999, minor: 0, op: 'write', value: 3 }],
      io_serviced_recursive: null,
    },
  });
  assert.equal([memoryRssBytes, memoryCacheBytes, disk.writtenBytes, disk.writes], [1, 2, 3, undefined]);
});

test.run();
