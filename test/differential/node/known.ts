// Differences from a kubelet that are intended or accepted. docs/reference/kubelet.md lists them for users.

/**
 * Builds a pattern for differences in which Shoal lacks a field that Kubernetes has. The field's path is `prefix`
 * followed by one of the space-separated patterns in `words`.
 */
const absent = (prefix, words) => new RegExp(`^${prefix}(${words.match(/\S+/g).join('|')}): Shoal undefined,`);

const sandbox = 'runtime.\\w+.sandbox.';
const container = 'runtime.\\w+.container.';

export const known = [
  {
    reason: 'versions, images and settings of the two installations',
    matches: [
      /^node.nodeInfo.(containerRuntime|kubelet|kubeProxy)Version:/,
      /^node.labels.node-role.kubernetes.io\/control-plane: Shoal "empty"/,
      /^node.annotations.alpha.kubernetes.io\/provided-node-ip:/,
      /^configz.(port|authorization.mode|clusterDNS|evictionHard\S+|systemReserved\S+|imageGCHigh\w+|containerLogMaxFiles): Shoal [^u]/,
      /container.image.image: Shoal "sha256:/,
    ],
  },
  {
    reason: "Shoal's own labels, annotations, condition and series",
    matches: [
      /^node.\w+.shoal.dev\/|^node.conditions.PodNetworkHealthy:|labels.dev.shoal./,
      /^\/metrics\S*\.(shoal_\w+|kubernetes_healthcheck|container_fs_\w+|pod_swap_usage_bytes): .*Kubernetes undefined$/,
    ],
  },
  { reason: 'huge pages are not supported', matches: [/^\S+\.hugepage\S+: Shoal undefined/] },
  {
    reason: "settings, pages, metrics and notes of the kubelet's own code, which a peer doesn't have",
    matches: [
      absent('configz.', '(?!clusterD|maxPods|imageGC|port)\\S+'),
      absent(
        'node.annotations.',
        'node.alpha.kubernetes.io/ttl volumes.kubernetes.io/controller-managed-attach-detach',
      ),
      absent(
        '/metrics.\\w+.',
        '(?!kubelet_(running|node_name|runtime|volume_stats|pod_start_duration)|process_(cpu|res))\\w+',
      ),
      absent('/metrics/\\w+.node.', 'process_start_time_seconds \\w+_scrape_error cadvisor_version_info'),
      absent(`${sandbox}annotations.kubernetes.io/config.`, 'seen source'),
      absent(`${container}annotations.io.kubernetes.`, 'container.hash container.ports pod.terminationGracePeriod'),
      /^\/metrics.node.kubernetes_build_info: Shoal "gauge/,
      /^page.\/(debug\/pprof|runningpods|logs)\/: Shoal "404/,
    ],
  },
  {
    reason: 'only containers and the node have CPU and memory series, so that a sum counts nothing twice',
    matches: [
      absent('/metrics/cadvisor.', 'cgroup.\\w+ pod.\\w+ sandbox.(?!container_network)\\w+'),
      absent('summary.', 'node.systemContainers\\S+'),
    ],
  },
  {
    reason: "the host's disks and hardware are left to node-exporter",
    matches: [
      absent(
        '/metrics/cadvisor.node.container_',
        '(fs|blkio|spec)_\\w+ threads\\w* start_time_seconds memory_(failcnt|max_\\w+)',
      ),
      absent('/metrics/cadvisor.node.machine_', 'cpu_physical_cores cpu_sockets nvm_\\w+ swap_bytes'),
      /^\/metrics\/cadvisor.node.machine_\w+: Shoal "gauge",/,
    ],
  },
  {
    reason: 'not measured, to keep a scrape cheap: pressure stalls, figures by process or file, and rare counters',
    matches: [
      absent(
        '/metrics/\\w+.\\w+.container_',
        `pressure_\\w+ cpu_load_\\w+ file_descriptors processes sockets tasks_state ulimits_soft blkio_device_usage_total
         memory_kernel_usage memory_total_\\w+ spec_memory_(reservation|swap)_limit_bytes swap_limit_bytes`,
      ),
      absent(
        'summary.',
        '\\S+.psi.\\S+ \\S+.io.time \\S+.swapAvailableBytes pod.\\S+.inodesUsed pod.process_stats.\\w+',
      ),
      /^summary.volumes: Shoal "\[memory,scratch\]"/,
    ],
  },
  {
    reason: 'logs accept a date without a time, and stream=All, and keep the previous run of a completed pod',
    matches: [/^log.talker\?(sinceTime=2020-01-01|stream=All|previous=true): Shoal "200/],
  },
  {
    reason:
      "a pod's cgroup is below /shoal, has its namespace in place of a QoS level, and is limited only by pod-level resources",
    matches: [
      /sandbox.linux.cgroup_parent: Shoal "\/shoal\S+kubepods.ns[a-z]+.podUID/,
      absent(`${sandbox}linux.resources.`, '\\S+'),
      absent('summary.pod.', 'memory.availableBytes'),
    ],
  },
  {
    reason: 'the peer itself provides resolv.conf, host ports and log paths, in the same way on every runtime',
    matches: [
      absent(sandbox, 'dns_config.\\w+ port_mappings'),
      /mounts.\/etc\/(resolv.conf.\w+|hosts.readonly):|sandbox.log_directory:/,
    ],
  },
  {
    reason: "Docker's defaults apply on containerd too: a seccomp profile, low ports and ping",
    matches: [/container.\S+seccomp.profile_type: Shoal undefined/, /sysctls.net.ipv4.(ip_unprivileged|ping_group)/],
  },
  {
    reason: "the sandbox's process only sleeps, and doesn't take the pod's user or privileges",
    matches: [/sandbox.linux.security_context.(run_as_\S+|supplemental_groups|privileged|seccomp\S+):/],
  },
  {
    reason: 'other words for the same effect',
    matches: [
      /userns_options.mode: Shoal undefined, Kubernetes 2$|cpu_quota: Shoal -1, Kubernetes undefined$/,
      /sandbox.\S+namespace_options.pid: Shoal undefined, Kubernetes 1$/,
      // These fields have no effect on a privileged container, or are inherited from its sandbox.
      absent('runtime.host.container.linux.security_context.', 'masked_paths\\S+ readonly_paths \\w+.network'),
      // Relabelling has no effect on a host without SELinux.
      /selinux_relabel: Shoal true/,
      // Where the host forbids low OOM scores, Shoal clamps the score itself. A kubelet leaves that to containerd.
      /oom_score_adj: Shoal undefined, Kubernetes -997$/,
    ],
  },
];
