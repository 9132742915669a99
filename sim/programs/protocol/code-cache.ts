// Compiled code that programs' threads leave for later ones, across programs and seeds. It is a log in shared memory, to
// which only the thread whose turn it is appends. A full log takes nothing more. No result may depend on what it holds.

const headBytes = 8;

export class CodeCache {
  readonly #length: Int32Array;
  readonly #log: Buffer;
  /** The offset of each key's newest entry. */
  readonly #offsets = new Map<string, number>();
  #indexedBytes = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#length = new Int32Array(memory, 0, 1);
    this.#log = Buffer.from(memory, this.#length.byteLength);
  }

  get(key: string): Buffer | undefined {
    while (this.#indexedBytes < (this.#length[0] ?? 0)) {
      const offset = this.#indexedBytes;
      const [start, end] = this.#valueAt(offset);
      this.#offsets.set(this.#log.toString('utf8', offset + headBytes, start), offset);
      this.#indexedBytes = end;
    }
    const offset = this.#offsets.get(key);
    return offset === undefined ? undefined : this.#log.subarray(...this.#valueAt(offset));
  }

  set(key: string, value: Uint8Array): void {
    const offset = this.#length[0] ?? 0;
    const keyBytes = Buffer.byteLength(key);
    const end = offset + headBytes + keyBytes + value.length;
    if (end > this.#log.length) return;
    this.#log.writeUInt32LE(keyBytes, offset);
    this.#log.writeUInt32LE(value.length, offset + 4);
    this.#log.write(key, offset + headBytes);
    this.#log.set(value, end - value.length);
    // This comes last, because a thread can be ended at any point.
    this.#length[0] = end;
  }

  #valueAt(offset: number): [start: number, end: number] {
    const start = offset + headBytes + this.#log.readUInt32LE(offset);
    return [start, start + this.#log.readUInt32LE(offset + 4)];
  }
}
