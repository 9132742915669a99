// The command `shoal`: has Node keep what it compiles, then reads in the command line itself. What always
// holds: a Node that is too old for the rest hears that, and not which import it fails at.

const nodeMajorMin = 26;

if (Number.parseInt(process.versions.node, 10) < nodeMajorMin) {
  process.stderr.write(`shoal: needs Node ${nodeMajorMin} or newer; this is ${process.version}\n`);
  process.exit(1);
}
const { useCompileCache } = await import('../host/compile-cache.ts');
useCompileCache();
const { runBundled } = await import('./loading/load.ts');
if (!await runBundled()) await (await import('./program.ts')).finished;
