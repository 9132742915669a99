// `sim operator`: reads the flags, runs the search, and writes what it finds.

import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { accountUser } from '../../cluster/api/access/authenticate.ts';
import type { UserInfo } from '../../cluster/protocol/request.ts';
import { shellWord } from '../../cluster/shell-word.ts';
import { BadInput } from '../world/artefact.ts';
import { check } from '../scenario/file/read.ts';
import { loadScenario } from '../scenario/file/load.ts';
import { duration, positiveDuration } from '../scenario/file/values.ts';
import { createCredentials } from '../serve/credentials.ts';
import { junitXml } from '../operator/junit.ts';
import { planText, readPlan } from '../operator/plan-file.ts';
import { search } from '../operator/search.ts';
import type { Finding } from '../operator/search.ts';
import { stagesOf } from '../operator/stages.ts';
import { findingText, summaryText } from '../operator/summary.ts';
import { hasWebhook, withCertificate, withLocalWebhooks } from '../operator/webhooks.ts';
import { exitOnSignals } from '../serve/program.ts';
import { bar, createProgressLine } from './progress.ts';
import { testDefaults } from './serve.ts';

export interface TestFlags {
  readonly budget: string;
  readonly isBudgetDefault?: boolean;
  readonly settle: string;
  readonly repeat: number;
  readonly ignore: readonly string[];
  readonly waive: readonly string[];
  readonly parallel: number;
  readonly webhookPort: number;
  readonly serviceAccount?: string;
  readonly failFast?: boolean;
  readonly realTime?: boolean;
  readonly plan?: string;
  readonly out?: string;
  readonly junit?: string;
}

/** Resolves to the exit status. */
export async function runOperatorTest(file: string, command: readonly string[], flags: TestFlags): Promise<number> {
  const startedAt = performance.now();
  const elapsed = (): string => `${Math.round((performance.now() - startedAt) / 1000)} s`;
  const budgetMs = check(flags.budget === '0' ? 0 : flags.budget, duration, () => '--budget');
  const settleMs = check(flags.settle, positiveDuration, () => '--settle');
  const scenario = await loadScenario(file),
    stages = stagesOf(scenario);
  if (scenario.traffic !== undefined) {
    throw new BadInput(
      `${scenario.locate(['traffic'])}: \`sim operator\` sends no requests; use \`sim run\` or \`sim serve\``,
    );
  }
  const program = command.length === 0 ? scenario.operator : { command, env: scenario.operator?.env ?? {}, dir: '.' };
  if (program === undefined) {
    throw new BadInput(
      `name the operator after "--", as in \`sim operator ${file} -- ./operator\`, or as a program in "controllers"`,
    );
  }
  const plan = flags.plan === undefined ? null : readPlan(flags.plan, stages);
  const results = flags.out ?? `${basename(file, extname(file))}-results`;
  // Repeating a plan must not erase the results that it came from.
  const out = plan === null ? results : join(results, 'repeat');
  const junitFile = flags.junit ?? join(out, 'junit.xml');
  prepareFolder(out, junitFile, flags.plan);

  const temporary = mkdtempSync(join(tmpdir(), 'shoal-sim-'));
  process.on('exit', () => rmSync(temporary, { recursive: true, force: true }));
  exitOnSignals();
  const progress = createProgressLine(process.stderr);
  const planFileOf = ({ number }: Finding): string => flags.plan ?? join(out, `finding-${number}.plan.json`);
  const textOf = (finding: Finding): string =>
    findingText(
      finding,
      [
        'shoal',
        'sim',
        'test',
        file,
        ...(finding.fault === null ? ['--budget', '0'] : ['--plan', planFileOf(finding)]),
        ...(flags.settle === testDefaults.settle ? [] : ['--settle', flags.settle]),
        ...(flags.realTime ? ['--real-time'] : []),
        ...(flags.serviceAccount === undefined ? [] : ['--service-account', flags.serviceAccount]),
        ...(flags.webhookPort === testDefaults.webhookPort ? [] : ['--webhook-port', `${flags.webhookPort}`]),
        ...flags.ignore.flatMap((rule) => ['--ignore', rule]),
        ...(command.length === 0 ? [] : ['--', ...command]),
      ]
        .map(shellWord)
        .join(' '),
    );

  const credentials = await createCredentials();
  const hasWebhooks = scenario.manifests.some(hasWebhook);
  const manifests = scenario.manifests.map((each) => withLocalWebhooks(each, flags.webhookPort, credentials));
  const result = await search(
    {
      scenario: { ...scenario, manifests },
      stages,
      program: hasWebhooks ? withCertificate(program, temporary, credentials) : program,
      credentials,
      folder: temporary,
      user: flags.serviceAccount === undefined ? undefined : userOf(flags.serviceAccount),
      realTime: flags.realTime === true,
      ignore: flags.ignore,
    },
    {
      budgetMs,
      triesCritical: flags.isBudgetDefault === true,
      // All runs would call the one operator that has the webhooks' port.
      parallel: hasWebhooks ? 1 : flags.parallel,
      waivers: flags.waive,
      settleMs,
      plan,
      out,
      repeat: flags.repeat,
      failFast: flags.failFast === true,
      onProgress(done, of, doing) {
        const line = `${elapsed()}: ${of === 0 ? '' : `fault ${done + 1} of ${of}: `}${doing}`;
        progress.show(of === 0 ? line : `${bar(done, of)} ${line}`, line);
      },
      onFinding(finding) {
        const { fault, symptom } = finding;
        if (fault !== null && plan === null)
          writeFileSync(planFileOf(finding), planText(fault, stages, symptom.headline));
        progress.end();
        console.log(`\n${textOf(finding)}`);
      },
    },
  ).finally(progress.end);
  writeFileSync(junitFile, junitXml(scenario.name, result.attempts, textOf));
  console.log(`Logs are in ${out}, and JUnit XML in ${junitFile}.\n${summaryText(result, elapsed())}`);
  return result.findings.every(({ isWaived }) => isWaived) ? 0 : 1;
}

function userOf(account: string): UserInfo {
  const [name = '', namespace = 'default'] = account.split('/').reverse();
  return accountUser(namespace, { name });
}

/** Removes the files of an earlier test, and no others. */
function prepareFolder(out: string, junitFile: string, planFile: string | undefined): void {
  try {
    for (const folder of [out, dirname(junitFile)]) mkdirSync(folder, { recursive: true });
    const earlier = readdirSync(out).filter((name) => /^(run-\d{3,}\.log|finding-\d+\.plan\.json)$/.test(name));
    for (const name of earlier) if (resolve(out, name) !== resolve(planFile ?? '')) rmSync(join(out, name));
    // If the test is cut short, CI must not find the last one's verdict.
    writeFileSync(junitFile, '');
    rmSync(junitFile);
  } catch (error) {
    const { code, path = out } = error as NodeJS.ErrnoException;
    throw new BadInput(`cannot write ${path} (${code}); choose another place with --out or --junit`);
  }
}
