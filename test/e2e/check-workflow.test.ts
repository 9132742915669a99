// Runs the steps of the published GitHub workflow for `shoal check` on sample pull requests, with Helm and the
// release's npm package. The test emulates the steps that use GitHub's own actions. Needs the npm registry.

import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { thisRelease } from '../../cluster/release.ts';
import { workflowInstalling } from '../../tools/release/workflow.ts';
import { buildRelease } from '../trials/hosts/release.ts';
import { hasNpmRegistry } from './npm-registry.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-workflow-'));
const tarball = `shoal-${thisRelease.version}.tgz`;
const example = parse(readFileSync('examples/check/workflow.yaml', 'utf8'));
const stepNamed = (job, name) => job.steps.find((step) => step.name === name);

const canPlay = spawnSync('helm', ['version']).status === 0 && hasNpmRegistry();
if (!canPlay) console.log('SKIP the workflow needs helm and an npm registry');
const playing = canPlay ? test : test.skip;

test.after(() => rmSync(dir, { recursive: true }));

/** Returns a checkout like GitHub's: the pull request merged into its base. Both arguments map paths to contents. */
function pullRequest(base, change) {
  const checkout = mkdtempSync(join(dir, 'checkout-'));
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.test'];
  const git = (...args) => execFileSync('git', [...author, ...args], { cwd: checkout, stdio: 'pipe' });
  function commit(files) {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(checkout, path)), { recursive: true });
      writeFileSync(join(checkout, path), text);
    }
    git('add', '--all');
    git('commit', '--allow-empty', '-m', 'Change');
  }
  git('init', '--initial-branch', 'main');
  commit(base);
  git('switch', '--create', 'change');
  commit(change);
  git('switch', 'main');
  git('merge', '--no-ff', '-m', 'Merge', 'change');
  return checkout;
}

/** Runs a step as GitHub's `shell: bash` does. */
function play(step, checkout, variables = {}) {
  const temp = mkdtempSync(join(dir, 'runner-'));
  const env = {
    ...process.env,
    PATH: [join(dir, 'npm', 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter),
    npm_config_prefix: join(dir, 'npm'),
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
    npm_config_noproxy: '127.0.0.1',
    RUNNER_TEMP: temp,
    GITHUB_OUTPUT: join(temp, 'output'),
    ...variables,
  };
  return new Promise((resolve) => {
    execFile('bash', ['-eo', 'pipefail', '-c', step.run], { cwd: checkout, env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr, temp }),
    );
  });
}

async function chartsIn(checkout) {
  const { code, output, temp } = await play(example.jobs.charts.steps.at(-1), checkout);
  assert.is(code, 0, output);
  return JSON.parse(readFileSync(join(temp, 'output'), 'utf8').replace('folders=', ''));
}

async function checkOnlyChart(checkout) {
  const [chart] = await chartsIn(checkout);
  return play(stepNamed(example.jobs.check, 'Check the change'), checkout, { CHART: chart });
}

const chartFile = 'apiVersion: v2\nname: app\nversion: 1.0.0\n';
const chart = (folder, manifests) => ({
  [`${folder}/Chart.yaml`]: chartFile,
  [`${folder}/templates/all.yaml`]: manifests,
});
const released = readFileSync('examples/check/job-changed/released.yaml', 'utf8');
const flawed = readFileSync('examples/check/job-changed/flawed.yaml', 'utf8');

test('the GitHub workflow finds Helm charts in any folder, but skips subcharts and library charts', async () => {
  const checkout = pullRequest(
    { 'charts/app/Chart.yaml': chartFile, 'charts/app/charts/db/Chart.yaml': chartFile },
    { 'charts/common/Chart.yaml': `${chartFile}type: library\n`, 'my deploy/$(id)/Chart.yaml': chartFile },
  );
  assert.equal(await chartsIn(checkout), ['charts/app', 'my deploy/$(id)']);
  assert.equal(await chartsIn(pullRequest({ 'Chart.yaml': chartFile, 'charts/db/Chart.yaml': chartFile }, {})), ['.']);
  assert.equal(await chartsIn(pullRequest({}, {})), []);
});

test("the workflow's install step fails if SHOAL_PACKAGE is empty or a bare npm package name", async () => {
  for (const value of ['', 'shoal']) {
    const variables = { SHOAL_PACKAGE: value, npm_config_offline: 'true' };
    const { code, output } = await play(stepNamed(example.jobs.check, 'Install Shoal'), dir, variables);
    assert.is(code, 1);
    assert.match(output, 'Set the repository variable SHOAL_PACKAGE');
  }
});

playing("a release's copy of the workflow installs that release without any setup", async () => {
  await buildRelease(join(dir, 'release'), { npm: true });
  const server = createServer((_, response) => createReadStream(join(dir, 'release', tarball)).pipe(response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    const published = parse(workflowInstalling(`http://127.0.0.1:${server.address().port}/${tarball}`));
    assert.equal(published.jobs, example.jobs);
    const { code, output } = await play(stepNamed(published.jobs.check, 'Install Shoal'), dir, published.env);
    assert.is(code, 0, output);
    assert.ok(existsSync(join(dir, 'npm', 'bin', 'shoal')));
  } finally {
    server.close();
  }
});

playing('a pull request that adds a chart passes', async () => {
  const { code, output } = await checkOnlyChart(pullRequest({}, chart('charts/app', released)));
  assert.is(code, 0, output);
  assert.match(output, 'The chart is new');
});

playing('a pull request that breaks the upgrade fails, until the finding is waived', async () => {
  const base = chart('charts/app', released);
  const change = chart('charts/app', flawed);
  const { code, output, temp } = await checkOnlyChart(pullRequest(base, change));
  assert.is(code, 1, output);
  const [result] = JSON.parse(readFileSync(join(temp, 'check.sarif'), 'utf8')).runs[0].results;
  assert.is(result.locations[0].physicalLocation.artifactLocation.uri, 'charts/app/templates/all.yaml');

  const finding = /^error: (.*)$/m.exec(output)[1];
  const waivers = { 'charts/app/shoal-waivers.yaml': `- finding: ${finding}\n  reason: We delete the Job first.\n` };
  const waived = await checkOnlyChart(pullRequest(base, { ...change, ...waivers }));
  assert.is(waived.code, 0, waived.output);
});

playing('a pull request that repairs a chart passes, and skipped checks cause only a warning', async () => {
  const unchecked = `apiVersion: apps/v1
kind: Deployment
metadata: {name: trainer}
spec:
  selector: {matchLabels: {app: trainer}}
  template:
    metadata: {labels: {app: trainer}}
    spec:
      schedulerName: volcano
      containers: [{name: main, image: trainer:1}]
`;
  const checkout = pullRequest(chart('app', '{{ broken'), chart('app', `${released}\n---\n${unchecked}`));
  const { code, output } = await checkOnlyChart(checkout);
  assert.is(code, 0, output);
  assert.match(output, /::warning::The released chart can't be rendered[^]*::warning::Nothing failed/);
});

test.run();
