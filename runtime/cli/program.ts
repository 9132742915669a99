// The command line: `shoal start|join|token|status|leave|recover|dev|sim`. Flags and help here, the doing in
// the siblings. What runs peers is read in only by the commands that do: the others answer three times as
// fast.
// What always holds: exit code 0 done, 1 failed, 2 called wrongly; of both, one line says why.

import { Command, Option } from 'commander';
import { version } from '../version.ts';
import { defaultDir } from '../settings.ts';
import {
  address, apiHosts, bytes, duration, listenAddress, milli, nodeAddress, nodeLabels, number, peerAddresses,
  peers, port, tlsSans, WrongCall,
} from './arguments.ts';
import { renewCertificate, rotateCertificates, showCertificates } from './certs.ts';
import { addCompletion } from './completion.ts';
import type { DevFlags } from './dev.ts';
import { leave } from './leave.ts';
import { recover } from './recover.ts';
import { addRehearse } from './rehearse.ts';
import { addNetworkFlags } from './network-flags.ts';
import type { ResetFlags } from './reset.ts';
import type { StartFlags } from './start.ts';
import { status } from './status.ts';
import { createToken, deleteToken, listTokens, rotateKeys } from './token.ts';
import { evictionHard, systemReserved } from './resource-flags.ts';

const program = new Command('shoal')
  .description('Kubernetes without a master: every machine runs the same peer')
  .version(version)
  // What follows `sim` is the simulator's.
  .enablePositionalOptions()
  .configureOutput({ outputError: (text, write) => write(`${oneLine(text)}\n`) })
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2));

// Whoever read the output may be gone: `shoal status | head -1`.
for (const out of [process.stdout, process.stderr]) out.on('error', () => undefined);

/** As every other error reads; what it suggests stands on a line of its own. */
function oneLine(text: string): string {
  const line = text.replace(/^error: /, 'shoal: ').trim().replaceAll('\n', ' ');
  return line.startsWith('shoal: unknown') ? `${line} (shoal --help lists the commands)` : line;
}

/** Flags of a peer, for `start` and `join`. Without one, what the directory keeps holds, else the default. */
function peerFlags(command: Command): Command {
  const common = command
    .option('--dir <dir>', 'where the peer lives', defaultDir())
    .option('--name <name>', 'the node\'s name (default: this machine\'s)')
    .option('--node-ip <ip>', 'the address at which other machines reach this node (default: auto)', nodeAddress)
    .option('--node-labels <key=value,...>', 'labels for the node, such as topology.kubernetes.io/zone=a', nodeLabels)
    .option('--peer <host:port>', 'where to find a member whose address has changed; repeatable', peerAddresses)
    .option('--listen <host:port>', 'where other peers connect (default: 0.0.0.0:7443)', listenAddress)
    .option('--api-host <host...>', 'where the Kubernetes API listens (default: 0.0.0.0)', apiHosts)
    .option('--api-port <port>', 'its port (default: 6443)', port)
    .option('--tls-san <name>', 'an extra DNS name or IP address for the API\'s certificate; repeatable', tlsSans)
    .option('--cpu <quantity>', 'what pods may request in all: 4, 1500m (default: all cores)', milli)
    .option('--memory <quantity>', 'what pods may request in all: 8Gi (default: all)', bytes)
    .option('--system-reserved <list>', 'kept free of pod requests (default: cpu=100m,memory=512Mi)', systemReserved)
    .option('--eviction-hard <list>', 'when to evict pods: "memory.available<500Mi,nodefs.available<5%"', evictionHard)
    .option('--encryption-key-file <file>',
      'the keys that its data is encrypted with (default: disk.key in --dir)')
    .addOption(new Option('--runtime <name>', 'what runs containers (default: auto)')
      .choices(['auto', 'docker', 'process']))
    .option('--scheduler-policy <name|file>',
      'how pods are placed while this peer leads: default, best-fit, packing, dot-product, random, or a file')
    .option('--audit-policy-file <file>', 'which requests are written down: an audit.k8s.io/v1 Policy')
    .option('--audit-log-path <file>', 'where to; - is the standard output, empty for no more')
    .option('--audit-log-maxsize <MB>', 'how large the file gets before the next is begun (default: 100)',
      number)
    .option('--audit-log-maxbackup <n>', 'how many such files are kept (default: all)', number);
  return addNetworkFlags(common);
}

/** Where to find a running peer. */
function clientFlags(command: Command): Command {
  return command
    .option('--kubeconfig <file>',
      'default: $KUBECONFIG, .shoal/kubeconfig, or that of the peer on this machine')
    .addOption(new Option('--dir <dir>', 'use the kubeconfig in this data directory').conflicts('kubeconfig'))
    .option('--context <name>', 'which of its peers to ask');
}

peerFlags(program.command('start').description(
  'run a peer: a new cluster\'s first, or the one that lives in --dir'))
  .action(async (flags: StartFlags) => (await import('./start.ts')).start(flags));

peerFlags(program.command('join').description('run a new peer that joins a cluster')
  .argument('<address>', 'host:port where any peer of the cluster listens for peers', address)
  .requiredOption('--token <token>', 'made by `shoal token create`'))
  .action(async (address: string, flags: StartFlags & { token: string }) =>
    (await import('./start.ts')).join(address, flags));

const token = program.command('token').description('tokens that let new peers in');
clientFlags(token.command('create').description('make one and print it')
  .addOption(new Option('--ttl <duration>', 'how long it is good for: 30m, 7d').argParser(duration)
    .default(duration('24h'), '24h')))
  .action(createToken);
clientFlags(token.command('list').description('what tokens there are')).action(listTokens);
clientFlags(token.command('delete').description('make one void')
  .argument('<token>', 'all of it, or its part before the dot'))
  .action(deleteToken);
clientFlags(token.command('rotate-keys').description('have another key sign the tokens of ServiceAccounts'))
  .action(rotateKeys);

const certs = program.command('certs').description('inspect, renew and rotate certificates and keys');
clientFlags(certs.command('status').description('show when the CA and this kubeconfig expire'))
  .action(showCertificates);
clientFlags(certs.command('renew').description('give a copied kubeconfig a new certificate, valid for a year'))
  .action(renewCertificate);
clientFlags(certs.command('rotate').description('replace the CA and the signing keys, and revoke what they signed')
  .addOption(new Option('--grace <duration>', 'how long old credentials keep working').argParser(duration)
    .default(duration('2m'), '2m'))
  .option('--no-wait', 'return without waiting for the end of the grace period'))
  .action(rotateCertificates);

clientFlags(program.command('status').description(
  'members, leader, and how many more failures the cluster survives')
  .addOption(new Option('-o, --output <format>').choices(['text', 'json']).default('text')))
  .action(status);

clientFlags(program.command('leave').description('take a peer out of the cluster, for good')
  .argument('[name]', 'which (default: the peer that is asked)')
  .option('-y, --yes', 'do not ask; without a terminal, a peer that is alive leaves only so'))
  .action(leave);

clientFlags(program.command('recover').description(
  'after the loss of a quorum for good: show what is left, and go on with it')
  .option('--through <name>', 'the peer whose log counts (default: the one whose log is the longest)')
  .option('-y, --yes', 'do not ask'))
  .action(recover);

program.command('reset').description('remove a stopped peer, its pods and its network rules from this machine')
  .option('--dir <dir>', 'the peer\'s data directory', defaultDir())
  .option('--delete-volumes', 'also delete its persistent volumes')
  .option('-y, --yes', 'do not ask for confirmation')
  .action(async (flags: ResetFlags) => (await import('./reset.ts')).reset(flags));

program.command('dev').description('a cluster of several peers on this machine')
  .option('--peers <n>', 'how many (default: as many as live in --dir, at least 3)', peers)
  .option('--dir <dir>', 'where they live', '.shoal')
  .addOption(new Option('--runtime <name>', 'what runs containers').choices(['auto', 'docker',
    'process']).default('auto'))
  .option('--api-port <port>', 'the first peer\'s; the next has the next', port, 6_443)
  .option('--hello', 'apply the example and fetch its page')
  .action(async (flags: DevFlags) => (await import('./dev.ts')).dev(flags));

clientFlags(addRehearse(program));

program.command('lab').description('compare scheduling policies in simulated experiments')
  .argument('[args...]').helpOption(false).allowUnknownOption().passThroughOptions()
  .action(async (args: string[]) => {
    process.exitCode = await (await import('./sim.ts')).sim(['lab', ...args]);
  });

program.command('sim').description('simulate a cluster under injected faults')
  .usage('[command] [options]').argument('[args...]')
  .helpOption(false).allowUnknownOption().passThroughOptions()
  .action(async (args: string[]) => {
    process.exitCode = await (await import('./sim.ts')).sim(args);
  });

addCompletion(program);

try {
  await program.parseAsync();
} catch (error) {
  process.stderr.write(`shoal: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(error instanceof WrongCall ? 2 : 1);
}
