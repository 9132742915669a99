// The names of Linux's signals, as `lifecycle.stopSignal` takes them.

const standard = `HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN
  TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS`.split(/\s+/);
const realTime = Array.from({ length: 31 }, (_, at) =>
  at <= 15 ? `RTMIN${at === 0 ? '' : `+${at}`}` : `RTMAX${at === 30 ? '' : at - 30}`,
);

export const signalNumbers: ReadonlyMap<string, number> = new Map([
  ...standard.map((name, at) => [`SIG${name}`, at + 1] as const),
  ...realTime.map((name, at) => [`SIG${name}`, at + 34] as const),
  ['SIGIOT', 6],
  ['SIGCLD', 17],
  ['SIGPOLL', 29],
]);
