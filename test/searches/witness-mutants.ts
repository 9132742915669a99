// Breaks each rule about witnesses in turn, and checks that the test which the mutant names fails.
// To run only some mutants, pass their numbers.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { patchedSources } from '../../sim/swarm/mutants/mutant.ts';

const log = 'test/unit/cluster/log/witnesses.test.ts';
const wishes = 'test/unit/actors/member/membership/wishes.test.ts';
const volumes = 'test/scenario/volumes/witness.test.ts';
const chores = 'test/scenario/chores.test.ts';
const voters = 'cluster/log/voters.ts';
const minimum = 'cluster/state/volumes/min-copies.ts';

/** The test's file and the start of its title, and then the file to patch, the text to find and its replacement. */
const mutants = [
  [log, 'the voters settle', voters, 'member.witness || rank ===', 'rank ==='],
  [log, 'the voters settle', voters, 'Math.min(members.length, servers + 1)', 'members.length'],
  [log, 'a second witness', voters, '!each.witness || each === witness', 'true'],
  [log, 'a witness that leads', voters, ' && hasServerVote(next)', ''],
  [log, 'a witness that leads', 'cluster/log/log.ts', '!hasServerVote(members)', 'voters.length === 0'],
  [log, 'a server ends up', 'cluster/log/log.ts', '  yieldToServer(log, leading);\n', ''],
  [log, 'a leader hands over', 'cluster/log/election.ts', 'bestServer(log) ?? ', ''],
  [log, 'a server gets each', 'cluster/log/urgency.ts', ' || witnesses.includes(other.id)', ''],
  [log, 'a recovery through', 'cluster/log/recover.ts', ' || member === server', ''],
  [wishes, 'no change leaves', 'actors/member/membership/wishes.ts', ' && hasServerVote(others)', ''],
  [wishes, 'a late request', 'actors/member/membership/wishlist.ts', "wish.kind === 'role' || ", ''],
  [volumes, 'a witness gets no', 'actors/agents/kubelet/kubelet.ts', 'services.isWitness?.(id) === true', 'false'],
  [volumes, 'a witness gets no', 'actors/leader/scheduler/filters.ts', 'if (isWitnessNode(node))', 'if (false)'],
  [volumes, 'a witness gets no', 'actors/agents/pod/node-fit.ts', '(isWitnessNode(node) ?', '(false ?'],
  [
    volumes,
    'a witness gets no',
    'cluster/api/resources/node.ts',
    'isWitnessNode(object) !== isWitnessNode(old)',
    'false',
  ],
  [volumes, 'a volume waits', minimum, 'minCopies: 1, former', 'minCopies: 2, former'],
  [volumes, 'a volume needs two', minimum, "parameters?.['minCopies'] !== undefined || !isMeant", '!isMeant'],
  [
    volumes,
    'a volume needs two',
    'cluster/state/nodes/servers.ts',
    '? nodes :',
    '? nodes.filter(({ spec }) => !spec?.unschedulable) :',
  ],
  [chores, 'a server becomes', 'actors/leader/node/members.ts', 'if (labelled !== node)', 'if (false)'],
  [
    chores,
    'a server becomes',
    'actors/leader/controllers/volume/replicated/controller.ts',
    'if (minimum !== null)',
    'if (false)',
  ],
  [
    chores,
    'a server becomes',
    'actors/member/serving/routes/cluster/role-routes.ts',
    'if (awaited !== null)',
    'if (false)',
  ],
  [
    chores,
    'shrinking lowers the mini',
    'actors/leader/controllers/volume/replicated/min-copies.ts',
    '!wasTooSmall && record.checkpoint > 0',
    'false',
  ],
  [chores, '--lower-min-copies leaves', minimum, 'return stated.minCopies >= former', 'return false'],
  [
    chores,
    'a server is not rebooted',
    'runtime/admin/chores/reboot.ts',
    '(await unsyncedCopies(site, node))[0]?.why ??',
    '',
  ],
  [volumes, 'no address moves', 'cluster/gossip/membership.ts', 'wasAway && ', 'false && '],
  [volumes, 'no address moves', 'actors/agents/paths/tracker.ts', 'services.isWitness?.(services.self.id)', 'false'],
];

const chosen = mutants[process.env.WITNESS_MUTANT];
if (chosen === undefined) {
  const numbers = process.argv.slice(2).map(Number);
  for (const [number, [, title, file, find]] of mutants.entries()) {
    if (numbers.length > 0 && !numbers.includes(number)) continue;
    const env = { ...process.env, WITNESS_MUTANT: `${number}`, NO_COLOR: '1' };
    const { stdout, stderr } = spawnSync(process.execPath, [import.meta.filename], { env, encoding: 'utf8' });
    const isKilled = stdout.split('\n').some((line) => line.includes('FAIL') && line.includes(title));
    console.log(`${isKilled ? 'killed' : 'LIVES '} ${number}  ${file}: ${find.trim()}${stderr}`);
    if (!isKilled) process.exitCode = 1;
  }
} else {
  const [test, title, file, find, replace] = chosen;
  const url = new URL(`../../${test}`, import.meta.url);
  const only = readFileSync(url, 'utf8').replace(new RegExp(`^test\\((?=['"]${title})`, 'm'), 'test.only(');
  const sources = new Map([...patchedSources({ edits: [{ file, find, replace }] }), [url.href, only]]);
  registerHooks({
    load: (wanted, context, next) =>
      sources.has(wanted)
        ? { format: 'module-typescript', source: sources.get(wanted), shortCircuit: true }
        : next(wanted, context),
  });
  await import(url.href);
}
