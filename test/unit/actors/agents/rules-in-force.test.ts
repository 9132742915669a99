// When a node reports that its rules no longer lead to a pod.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { trackRulesInForce } from '../../../../actors/agents/service/rules-in-force.ts';

const ip = '10.244.0.5';

/** The pod is the only backend of a route that is in a handover. */
function isDropped(more) {
  const host = { expect: (_port, _timeoutMs, reply) => reply, ports: { rules: { confirm: (reply) => reply(true) } } };
  const rules = trackRulesInForce({ host, state: () => ({ revision: 1 }), nowMs: () => 0 });
  const route = { name: 'shop/web:80', protocol: 'TCP', clusterIP: '10.96.0.9', port: 80, nodePort: 0 };
  rules.drawn([{ ...route, backends: [{ ip, port: 80 }], handover: 'old', ...more }]);
  let isAnswered = false;
  rules.whenDropped({ ip, revision: 1 }, () => (isAnswered = true));
  return isAnswered;
}

test('a handover takes a pod out of the rules only if it holds all new connections', () => {
  assert.ok(isDropped({}));
  for (const more of [{ lastPort: 120 }, { protocol: 'UDP' }, { nodePort: 30_080 }])
    assert.not(isDropped(more), JSON.stringify(more));
});

test.run();
