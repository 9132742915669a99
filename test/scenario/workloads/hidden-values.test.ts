// The values of variables in health checks, hooks and schedules reach the container, and nothing that the role view reads.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { actionOf } from '../../../actors/agents/pod/handler.ts';
import { list } from '../../../cluster/state/query.ts';
import { needingCompose } from '../../e2e/compose/desk.ts';
import { withTeamShop } from './team-shop.ts';

const fileWith = (check) => `name: shop
services:
  web:
    image: shop/web:1
    healthcheck: {test: ${check}, interval: 1s, retries: 1}
    pre_stop: [{command: [greet, '$$$$ \${PASSWORD}']}]
    x-shoal:
      backup: {before: 'flush -a \${PASSWORD}'}
      schedule: {report: {cron: '@daily', command: [report, '\${PASSWORD}']}}
`;
const file = fileWith("[CMD, redis-cli, -a, '${PASSWORD}', '$$(ping)']");
const variables = { PASSWORD: 'a-canary-word', PROGRAM: 'exit' };

needingCompose(test)('a password in a health check, a hook or a schedule is only in Secrets', () =>
  withTeamShop({ file, variables }, async (shop) => {
    const [container] = shop.podOf('web').containers;
    const hidden = shop.environmentOf('web');
    const commandOf = (handler, isHook) => actionOf(handler, container, '', isHook, hidden).command;
    assert.equal(commandOf(container.readinessProbe, false), ['redis-cli', '-a', 'a-canary-word', '$(ping)']);
    assert.equal(commandOf(container.lifecycle.preStop, true), ['greet', '$$ a-canary-word']);

    // The simulated program `exit` fails, and repeats its argument. Any other passes.
    shop.write('compose.yaml', fileWith("[CMD, '${PROGRAM}', '${PASSWORD}']"));
    await shop.fails('deploy --timeout 20s');
    const textOf = (resource) => JSON.stringify(list(shop.cluster.state(), resource));
    assert.match(textOf('core/events'), 'with $(SHOAL_VAR_PASSWORD)');
    const viewed = [
      'core/configmaps',
      'core/events',
      'core/pods',
      'apps/deployments',
      'apps/replicasets',
      'batch/cronjobs',
    ];
    assert.equal(
      viewed.filter((resource) => textOf(resource).includes('a-canary-word')),
      [],
    );
  }),
);

test.run();
