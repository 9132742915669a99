// The team's folders and commands. The owner works in `project`, which has the `.env`. CI jobs work in a clone of it, and
// run the scripts of the example workflows.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { until } from '../../until.ts';
import { domains, wordpress } from '../applications/sites.ts';
import { openStage, virtualIP } from '../applications/stage.ts';
import { say } from '../guestbook/stage.ts';

export const [domain] = domains;
const commandMsMax = 600_000;

export const eventually = (what, look, ms = 180_000) =>
  until(what, async () => (await look().catch(() => false)) || sleep(2_000, false), ms);

function scriptOf(workflow) {
  const [job] = Object.values(parse(readFileSync(`examples/deploy/${workflow}.yaml`, 'utf8')).jobs);
  return job.steps.at(-1).run;
}

export async function openTeam() {
  const stage = await openStage({ deployed: ['wordpress', 'mariadb'] });
  const { laptop, router, ask } = stage;

  /** Shows a command with its output, and returns that output. */
  async function type(command, { folder = 'project', grant, code = 0, input = '' } = {}) {
    const login = grant ? `export KUBECONFIG=~/${grant}.kubeconfig;` : '';
    const result = await laptop.run(
      laptop.shell(`exec 2>&1; cd ${folder}; ${login} ${command}`, 'you'),
      input,
      commandMsMax,
    );
    say(`${grant ?? ''}$ ${command}\n${result.stdout}`);
    if (code !== null) assert.is(result.code, code, `${command} ended with ${result.code}`);
    return result.stdout.trim();
  }

  const runWorkflow = (workflow, grant, variables, options) =>
    type(
      `GRANT=$(cat ~/${grant}.kubeconfig) RUNNER_TEMP=$(mktemp -d -p ~) ${variables} bash -eo pipefail -c "$(cat)"`,
      { folder: 'clone', input: scriptOf(workflow), ...options },
    );

  async function writeProject() {
    await ask(`cp ${import.meta.dirname}/project/* project; cd project
      sed -i "s|^const WP_HOME.*|define('WP_HOME', 'https://' . getenv('DOMAIN'));\\ndefine('AUTH_KEY', getenv('SIGNING_KEY'));|" wp-config.php
      echo 1 >version.txt; echo SIGNING_KEY=first-key >.env; echo .env >.gitignore; echo SIGNING_KEY=preview-key >preview.env
      git config --global user.name owner; git config --global user.email owner@example.test
      git init -q; git add .; git commit -qm 'Version 1'; git clone -q . ../clone
      tar -C / -ch bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*' | cut -c2-) | docker import - bare
      printf 'FROM bare\\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\\n' | docker build -q -t tools -`);
  }

  /** Resolves with what production's visitors saw meanwhile. Every tenth request needs the database. */
  async function withVisitors(work) {
    const paths = ['/wp-login.php', ...Array(9).fill('/release.php')];
    const visitor = router.spawn([
      process.execPath,
      join(import.meta.dirname, '../load/visitor.ts'),
      virtualIP,
      domain,
      ...paths,
    ]);
    const output = text(visitor.stdout);
    await work().finally(() => visitor.stdin.end());
    return JSON.parse(await output);
  }

  return {
    ...stage,
    type,
    runWorkflow,
    writeProject,
    withVisitors,
    site: wordpress(stage.curl),
    page: (path, host = domain) => stage.curl([`https://${host}${path}`]),
    objects: async (words) => JSON.parse(await ask(`kubectl get ${words} -o json`)).items,
    grant: (name, flags) => type(`shoal access grant ${name} ${flags} --out ~/${name}.kubeconfig`),
    commit: (version, edit = 'true') =>
      ask(
        `cd project; ${edit}; echo ${version} >version.txt; git add .; git commit -qm 'Version ${version}'; git -C ../clone pull -q`,
      ),
  };
}
