// The command line: `shoal start|join|token|status|leave|recover|dev|sim`. Flags and help here, the doing in
// the siblings. What runs peers is read in only by the commands that do: the others answer three times as
// fast.
// What always holds: exit code 0 done, 1 failed, 2 called wrongly; of both, one line says why.

import { Command, Option } from 'commander';
import { ApiError } from '../../sdk/client.ts';
import { logFormats, logLevels } from '../host/logging.ts';
import { version } from '../host/version.ts';
import { defaultDir } from '../host/default-dir.ts';
import {
  address, apiHosts, bytes, duration, listenAddress, milli, nodeAddress, nodeLabels, number, peerAddresses,
  peers, port, socketPath, tlsSans, WrongCall,
} from './terminal/arguments.ts';
import { addAccessCommands } from './access-flags.ts';
import { addChoreCommands, defineUpgradeMachines } from './chore-commands.ts';
import { addCommonFlags } from './common-flags.ts';
import { addCompletion } from './completion.ts';
import { addCompose } from './compose.ts';
import type { DashboardFlags } from './dashboard.ts';
import { addDeploy } from './deploy.ts';
import type { DevFlags } from './dev.ts';
import { addHostCommands } from './host-commands.ts';
import { addImageCommands } from './image.ts';
import { addIngress } from './ingress.ts';
import { addNotify } from './notify.ts';
import { addCheck } from './check.ts';
import { addRecover } from './recover-flags.ts';
import { addRehearse } from './rehearse.ts';
import { addNetworkFlags } from './start/network-flags.ts';
import type { ResetFlags } from './host/reset.ts';
import type { StartFlags } from './start.ts';
import { addTokenFlags } from './start/token-flags.ts';
import type { TokenFlags } from './start/token-flags.ts';
import { evictionHard, systemReserved } from './start/resource-flags.ts';
import { addUpgrade } from './upgrade.ts';
import { addBackupCommands, addBackupFlags } from './backup-flags.ts';
import { addElectionFlags } from './start/election-flags.ts';
import { addOidcFlags } from './start/oidc-flags.ts';
import { kubeletFlags } from './start/kubelet-flags.ts';
import { addVolumeCommands } from './volume-flags.ts';
import { arrangeHelp, withCommandHint, withForwardedHelp } from './help.ts';
import { outputOption } from '../../sdk/output-option.ts';

const program: Command = new Command('shoal')
  .description('Kubernetes without a master: every machine runs the same peer')
  .version(version)
  // What follows `sim` is the simulator's.
  .enablePositionalOptions()
  .configureOutput({ outputError: (text, write) => write(`${oneLine(withCommandHint(program, text))}\n`) })
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2));

// Whoever read the output may be gone: `shoal status | head -1`.
for (const out of [process.stdout, process.stderr]) out.on('error', () => undefined);

/** As every other error reads; what it suggests stands on a line of its own. */
function oneLine(text: string): string {
  const line = text.replace(/^error: /, 'shoal: ').trim().replaceAll('\n', ' ');
  return line.startsWith('shoal: unknown') ? `${line} (shoal --help lists the commands)` : line;
}

/** Loads a command's code only when it is called. */
function lazy<Args extends unknown[]>(load: () => Promise<(...args: Args) => unknown>) {
  return async (...args: Args): Promise<void> => void await (await load())(...args);
}

/** Flags of a peer, for `start` and `join`. Without one, what the directory keeps holds, else the default. */
function peerFlags(command: Command): Command {
  const common = command
    .option('--dir <dir>', 'the peer\'s data directory', defaultDir())
    .option('--name <name>', 'the node\'s name (default: the hostname)')
    .option('--node-ip <ip>', 'the address at which other machines reach this node (default: auto)', nodeAddress)
    .option('--node-labels <key=value,...>', 'labels for the node, such as topology.kubernetes.io/zone=a', nodeLabels)
    .option('--peer <host:port>', 'where to find a member whose address has changed; repeatable', peerAddresses)
    .option('--listen <host:port>', 'where other peers connect (default: 0.0.0.0:7443)', listenAddress)
    .option('--api-host <host...>', 'where the Kubernetes API listens (default: 0.0.0.0)', apiHosts)
    .option('--api-port <port>', 'the port of the Kubernetes API (default: 6443)', port)
    .option('--tls-san <name>', 'an extra DNS name or IP address for the API\'s certificate; repeatable', tlsSans)
    .addOption(new Option('--stale-reads <who>', 'who may read old state without a quorum (default: admins)')
      .choices(['admins', 'none']))
    .option('--cpu <quantity>', 'total CPU that pods may request, such as 4 or 1500m (default: all cores)', milli)
    .option('--memory <quantity>', 'total memory that pods may request, such as 8Gi (default: all)', bytes)
    .option('--system-reserved <list>', 'kept free of pod requests (default: cpu=100m,memory=512Mi)', systemReserved)
    .option('--eviction-hard <list>', 'when to evict pods: "memory.available<500Mi,nodefs.available<5%"', evictionHard)
    .option('--shutdown-grace-period <duration>',
      'how long pods may take to stop when the host shuts down; 0s turns this off (default: 90s)', duration)
    .option('--shutdown-grace-period-critical-pods <duration>',
      'the part of that time kept for critical pods, which stop last (default: a third)', duration)
    .addOption(new Option('--log-level <level>', 'the least severe messages to log (default: info)').choices(logLevels))
    .addOption(new Option('--log-format <format>', 'the format of the log (default: text)').choices(logFormats))
    .option('--encryption-key-file <file>',
      'the keys that encrypt the peer\'s data (default: disk.key in --dir)')
    .addOption(new Option('--runtime <name>', 'the container runtime (default: auto)')
      .choices(['auto', 'docker', 'containerd', 'process', 'none']))
    .addOption(endpointOption())
    .option('--scheduler-policy <name|file>',
      'how pods are placed while this peer leads: default, best-fit, packing, dot-product, random, or a file')
    .addOption(pauseOption())
    .option('--audit-policy-file <file>', 'an audit.k8s.io/v1 Policy that selects the requests to log')
    .option('--audit-log-path <file>', 'the audit log file; - is standard output, "" turns auditing off')
    .option('--audit-log-maxsize <MB>', 'rotate the audit log at this size (default: 100)',
      number)
    .option('--audit-log-maxbackup <n>', 'number of rotated audit logs to keep (default: all)', number);
  return addBackupFlags(addNetworkFlags(kubeletFlags(addElectionFlags(addOidcFlags(common)))));
}

function pauseOption(): Option {
  return new Option('--pause <name>',
    'a controller not to run while leading, or scheduler, all (workloads) or none; repeatable')
    .argParser((text: string, before: readonly string[] = []) => [...before, ...text.split(',')]);
}

function endpointOption(): Option {
  return new Option('--container-runtime-endpoint <socket>',
    'containerd\'s socket (default: /run/containerd/containerd.sock)').argParser(socketPath);
}

/** Where to find a running peer. */
function clientFlags(command: Command): Command {
  return command
    .option('--kubeconfig <file>',
      'the kubeconfig to use (default: $KUBECONFIG, .shoal/kubeconfig, the local peer\'s, or ~/.kube/config)')
    .addOption(new Option('--dir <dir>', 'use the kubeconfig in this data directory').conflicts('kubeconfig'))
    .option('--context <name>', 'the kubeconfig context of the peer to contact');
}

peerFlags(program.command('start').description(
  'create a cluster, or restart the peer stored in --dir'))
  .action(async (flags: StartFlags) => (await import('./start.ts')).start(flags));

addTokenFlags(peerFlags(program.command('join').description('run a new peer that joins a cluster')
  .argument('<address>', 'host[:port] of any member (its --listen port, 7443 by default)', address)))
  .action(async (address: string, flags: StartFlags & TokenFlags) =>
    (await import('./start.ts')).join(address, flags));

addBackupCommands(program, clientFlags, peerFlags);
addVolumeCommands(program, clientFlags);
addChoreCommands(program, clientFlags, peerFlags);
addHostCommands(program, peerFlags);

const token = program.command('token').description('manage join tokens');
clientFlags(token.command('create').description('create a join token and print it')
  .option('--worker', 'admit workers, which run pods but never vote and hold no key of the cluster')
  .addOption(new Option('--witness', 'admit a witness, which votes and runs nothing').conflicts('worker'))
  .addOption(new Option('--ttl <duration>', 'token lifetime, such as 30m or 7d').argParser(duration)
    .default(duration('24h'), '24h')))
  .action(lazy(async () => (await import('./membership/token.ts')).createToken));
clientFlags(token.command('list').description('list join tokens').addOption(outputOption())).action(lazy(async () => (await import('./membership/token.ts')).listTokens));
clientFlags(token.command('delete').description('revoke a join token')
  .argument('<token>', 'the token, or its ID (the part before the dot)'))
  .action(lazy(async () => (await import('./membership/token.ts')).deleteToken));
clientFlags(token.command('rotate-keys').description('rotate the key that signs ServiceAccount tokens'))
  .action(lazy(async () => (await import('./membership/token.ts')).rotateKeys));

addAccessCommands(program).forEach(clientFlags);

const certs = program.command('certs').description(
  'renew and rotate the cluster\'s own CA and keys (for HTTPS, see shoal ingress)');
clientFlags(certs.command('status').description('show when the CA and this kubeconfig expire').addOption(outputOption()))
  .action(lazy(async () => (await import('./certs/certs.ts')).showCertificates));
clientFlags(certs.command('renew').description('give a copied kubeconfig a new certificate, valid for a year'))
  .action(lazy(async () => (await import('./certs/certs.ts')).renewCertificate));
clientFlags(certs.command('rotate').description('replace the CA and the signing keys, and revoke what they signed')
  .addOption(new Option('--grace <duration>', 'how long old credentials keep working').argParser(duration)
    .default(duration('2m'), '2m'))
  .option('--no-wait', 'return without waiting for the end of the grace period'))
  .action(lazy(async () => (await import('./certs/certs.ts')).rotateCertificates));

clientFlags(program.command('status').description(
  'show the cluster\'s problems with their fixes, its members, and what it can survive')
  .addOption(new Option('-o, --output <format>').choices(['text', 'json']).default('text')))
  .action(lazy(async () => (await import('./status.ts')).status));

clientFlags(addNotify(program));

clientFlags(program.command('accept-size').description('stop warning that the cluster has only one or two machines')
  .option('--undo', 'warn again'))
  .action(lazy(async () => (await import('./accept-size.ts')).acceptSize));

clientFlags(program.command('dashboard').description('open the dashboard in a browser, signed in with your kubeconfig')
  .option('--port <port>', 'the port to use on 127.0.0.1 (default: 6480, or a free one)', port)
  .option('--no-open', 'only print the link'))
  .action(async (flags: DashboardFlags) => (await import('./dashboard.ts')).dashboard(flags));

clientFlags(addRecover(program));

program.command('reset').description('remove a stopped peer, its pods and its network rules from this machine; as root, also the containers and rules of other stopped peers')
  .option('--dir <dir>', 'the peer\'s data directory', defaultDir())
  .option('--delete-volumes', 'also delete its persistent volumes')
  .option('-y, --yes', 'do not ask for confirmation')
  .action(async (flags: ResetFlags) => (await import('./host/reset.ts')).reset(flags));

program.command('dev').description('run a development cluster of several peers on this machine')
  .option('--peers <n>', 'number of peers (default: as many as --dir holds, at least 3)', peers)
  .option('--dir <dir>', 'the directory for the peers\' data', '.shoal')
  .addOption(new Option('--runtime <name>', 'the container runtime').choices(['auto', 'docker',
    'containerd', 'process']).default('auto'))
  .addOption(endpointOption())
  .option('--api-port <port>', 'the first peer\'s API port; the others use the following ports', port, 6_443)
  .addOption(pauseOption())
  .option('--hello', 'apply the example and fetch its page')
  .action(async (flags: DevFlags) => (await import('./dev.ts')).dev(flags));

addUpgrade(program, clientFlags);
defineUpgradeMachines(program);

clientFlags(addDeploy(program));
addCompose(program, clientFlags);

addImageCommands(program, clientFlags);

addIngress(program).forEach(clientFlags);

addCheck(program);

clientFlags(addRehearse(program));

program.command('lab').description('compare scheduling policies in simulated experiments')
  .argument('[args...]').helpOption(false).allowUnknownOption().passThroughOptions()
  .action(async (args: string[]) => {
    process.exitCode = await (await import('./sim.ts')).sim(['lab', ...args]);
  });

program.command('sim').description('crash your application in a simulator, or test manifests and operators there')
  .usage('[command] [options]').argument('[args...]')
  .helpOption(false).allowUnknownOption().passThroughOptions()
  .action(async (args: string[]) => {
    process.exitCode = await (await import('./sim.ts')).sim(args);
  });

program.command('version').description('print the version').action(() => console.log(version));

addCommonFlags(program);
addCompletion(program);
arrangeHelp(program);

// Not awaited here, because the bundle can have no top-level await.
export const finished: Promise<unknown> = program.parseAsync(withForwardedHelp(process.argv)).catch((error: unknown) => {
  const message = error instanceof Error ? error.message : String(error);
  const hint = error instanceof ApiError && error.reason === 'Unauthorized' ? ': this kubeconfig has expired or was revoked' : '';
  process.stderr.write(`shoal: ${message}${hint}\n`);
  process.exit(error instanceof WrongCall ? 2 : 1);
});
