// The life of a pod on its node, as transcripts: what is called, what its status says, which events come.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { securityOf } from '../../../../actors/agents/pod/security.ts';
import type { Container, Pod, PodSecurityContext } from '../../../../cluster/objects/types.ts';
import { transcripts } from '../../../transcript.ts';
import { kubeletCommands } from './kubelet-commands.ts';

transcripts(test, 'test/data/pod', kubeletCommands);

test('what a container says of its security counts before what its pod says', () => {
  type Own = Container['securityContext'];
  const of = (pod: PodSecurityContext, own: Own): unknown => {
    const container = { name: 'a', image: 'a:1', securityContext: own } as Container;
    const spec = { containers: [container], securityContext: pod };
    return securityOf({ spec } as unknown as Pod, container);
  };
  assert.equal(of({}, undefined), {});
  const all = { runAsUser: 1, runAsGroup: 2, runAsNonRoot: true, supplementalGroups: [3], fsGroup: 4 };
  assert.equal(of(all, {}), { user: 1, group: 2, groups: [3, 4], nonRoot: true });
  assert.equal(of({ runAsUser: 1, runAsNonRoot: true, seccompProfile: { type: 'Unconfined' } },
    { runAsUser: 0, runAsNonRoot: false, seccompProfile: { type: 'RuntimeDefault' } }), { user: 0 });
  assert.equal(of({ seccompProfile: { type: 'Unconfined' } }, { privileged: true }),
    { privileged: true, unconfined: true });
  assert.equal(of({ seLinuxOptions: { type: 't' } }, { seLinuxOptions: { level: 's0', role: '' } }), { seLinux: { level: 's0' } });
});

test.run();
