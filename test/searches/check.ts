// Runs `shoal check` on each flaw of examples/check/ and test/data/check/, which must get its one finding, and on its correction, which must pass.
// An argument is a pattern for names such as `surge-quota fixed`. It needs no root.

import { nameOf } from '../../sim/check/findings.ts';
import { checkText } from '../../sim/index.ts';
import { flaws, furtherFlaws, reportOf } from '../differential/rehearse/collection.ts';

const wanted = new RegExp(process.argv[2] ?? '');
for (const version of ['flawed', 'fixed']) {
  for (const flaw of [...flaws, ...furtherFlaws].filter(({ name }) => wanted.test(`${name} ${version}`))) {
    const report = await reportOf(flaw, version);
    const failing = report.findings.filter(
      ({ fails, severity, rule }) =>
        fails ||
        (furtherFlaws.includes(flaw) && report.result === 'passed' && (severity === 'warning' || rule === 'outage')),
    );
    const isRight = version === 'fixed' ? report.result === 'passed' : failing.map(nameOf).join() === flaw.finding;
    console.log(`${isRight ? 'right' : 'WRONG'}  ${flaw.name} ${version}${failing[0]?.patch ? ', with a patch' : ''}`);
    if (isRight) continue;
    console.log(checkText(report));
    process.exitCode = 1;
  }
}
