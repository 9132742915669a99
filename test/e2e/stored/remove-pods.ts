// Removes the pods, mounts and volume daemons of stopped peers, by running this file on their host.

export const removePodsOn = (host, dirs) => host.ok([process.execPath, import.meta.filename, ...dirs]);

if (import.meta.main) {
  const { removePodsOrFail } = await import('../../../runtime/admin/machine/remove-pods.ts');
  for (const dir of process.argv.slice(2)) await removePodsOrFail(dir, console.error);
}
