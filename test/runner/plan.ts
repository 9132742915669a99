// Turns test files into jobs. A job is one process.

import { canIsolate } from './isolation.ts';
import { batches } from './batches.ts';

const e2e = (...names) => names.map((name) => `test/e2e/${name}.test.ts`);

/** These wait more than they work, and use no fixed port and no engine. */
const patient = e2e(
  'access',
  'aggregation',
  'certificates',
  'check-workflow',
  'client-node',
  'commands',
  'dashboard',
  'debug',
  'drain',
  'fuzz',
  'helm',
  'helm-program',
  'jobs',
  'join',
  'kubectl',
  'large-lists',
  'minority',
  'package',
  'recover',
  'report-page',
  'streams-process',
  'tokens',
  'webhooks',
  'worker',
);

/** These serve a simulated cluster to real programs, whose timeouts a low priority would run into. */
const served = ['test/sim/operator-test.test.ts', 'test/sim/serve.test.ts'];

/** Without root, the process runtime has no cgroups and no DNS, and commands may not touch the network. */
const dependsOnRoot = new RegExp(
  String.raw`/(${[
    'e2e/(commands|process|streams-process|pod-lifecycle)',
    'contract/(containers|disk-full|hung-mounts|mounts|volumes|watchdog)',
    'runtime/(admin|host|storage)/.*',
    'process-runtime',
  ].join('|')})\.test\.ts$`,
);

/** `user` also runs the files that depend on root. */
export function jobsFor(files, user) {
  if (user && !canIsolate) throw new Error('SHOAL_TEST_USER needs root, Docker and the network tools');
  const own = batches(files).map((batch) => ({ files: batch }));
  const others = !user
    ? []
    : batches(files.filter((file) => dependsOnRoot.test(file))).map((batch) => ({ files: batch, user }));
  return [...own, ...others].map((job) => ({ ...job, kind: kindOf(job.files[0]) }));
}

function kindOf(file) {
  if (/^test\/(sim\/|scenario\/|manual\/(owner|without-docker))/.test(file) && !served.includes(file))
    return 'simulation';
  if (!file.startsWith('test/e2e/') || patient.includes(file)) return 'light';
  // Isolated files share no engine and no port.
  return canIsolate ? 'cluster' : 'exclusive';
}
