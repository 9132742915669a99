// Shell commands that turn CDI on in an engine that `shoal add` installs, so that the node can use a GPU at any time.

/**
 * Runs before the package starts Docker. A configuration that is already there is the owner's, and stays. Versions
 * without CDI ignore the feature.
 */
export const dockerCdiScript = (folder: string = '/etc/docker'): string => `if [ ! -e ${folder}/daemon.json ]; then
  mkdir -p ${folder}; echo '{ "features": { "cdi": true } }' >${folder}/daemon.json.new
  sync ${folder}/daemon.json.new; mv ${folder}/daemon.json.new ${folder}/daemon.json
fi`;

const criTable = '[plugins."io.containerd.grpc.v1.cri"]';

/**
 * Runs after the package has brought its configuration. Only containerd 1.7 has the switch and leaves it off. The new
 * file replaces the old one only if containerd accepts it.
 */
export const containerdCdiScript = (folder: string = '/etc/containerd'): string => `config=${folder}/config.toml
if ! grep -qs enable_cdi $config && containerd config default | grep -q 'enable_cdi = false'; then
  mkdir -p ${folder}
  { cat $config 2>/dev/null || echo 'version = 2'; } | awk -v table='${criTable}' '
    { print } $1 == table { print "    enable_cdi = true"; found = 1 }
    END { if (!found) print "\\n" table "\\n    enable_cdi = true" }' >$config.new
  if containerd --config $config.new config dump | grep -q 'enable_cdi = true'; then
    sync $config.new; mv $config.new $config; systemctl try-restart containerd
  else rm $config.new
  fi
fi`;
