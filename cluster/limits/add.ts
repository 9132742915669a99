// Bounds of `shoal add`, `reboot` and `leave`.

export const addLimits = {
  /** Lifetime of a join token. It is revoked after use, so this only limits what an interruption leaves behind. */
  tokenTtlMinutes: 30,
  /** How long a restarted member may take to be healthy again: enough to replay a large log on a slow machine. */
  healthyTimeoutMs: 300_000,
  /** How long the cluster must stay healthy before the next restart. A node's own checks need a few seconds to fail. */
  settleMs: 10_000,
  /** A clock that differs by more gets a warning. Tokens allow a minute, and an hour keeps peers apart. */
  clockWarningMs: 120_000,
  /** New machines that get their software at the same time. The copies of the release share this computer's uplink. */
  installationsAtOnce: 8,
  /** Machines between which ports are tried. Each sends to all the others at once. */
  portHostsMax: 32,
  /** How long a request is repeated while no member takes it: enough for an election, or a lone peer's restart. */
  apiOutageMs: 30_000,
  /** How long alarms about a machine are held back from the start of its drain, and again from its reboot. */
  holdMs: 20 * 60_000,
  /** The same `shoal reboot` continues an unfinished one for this long. Later it is new work, and starts over. */
  resumeMs: 12 * 3_600_000,
  /** A machine that was told to reboot may still look healthy for this long. */
  shutdownMs: 120_000,
  /** A chore counts as interrupted once its command hasn't renewed the lock for this long. */
  silenceMs: 30_000,
  /** Unfinished chores that the cluster remembers. A further one replaces the oldest. */
  choresMax: 8,
  /** The size of a chore's record as JSON. Half of it is for what served before, about 700 applications. */
  recordBytesMax: 256 * 1024,
  pollMs: 1_000,
  /**
   * The time between SSH login attempts while a machine reboots. `ufw limit ssh` rejects the sixth connection in 30 s,
   * and rejected attempts count toward that limit.
   */
  loginIntervalMs: 10_000,
  /**
   * How long to wait for the package manager's lock, which a new server may hold while it installs its first updates.
   */
  packageLockSeconds: 300,
  /** Characters of a command's output that are kept. The largest is the status of a cluster of thousands. */
  outputMax: 16 * 2 ** 20,
  /** Tries of a sudo password, as sudo itself allows. */
  passwordAttempts: 3,
} as const;
