// The port for random numbers.

/** 32 random bits a call; in the simulator from the run's seed. */
export interface RandomPort {
  u32(): number;
}
