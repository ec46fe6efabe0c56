// A signing server whose design is an argument. It runs against a simulated token in
// simulated-token.ts, and as a program against a real one:
//   node server.mjs LIBRARY DESIGN ANSWERS_FILE
// If that file's name ends in .sock, it is a socket on which the server waits for HTTP requests.
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';

const LOST = new Set(['CKR_SESSION_HANDLE_INVALID', 'CKR_DEVICE_REMOVED']);
const STALE = new Set(['CKR_KEY_HANDLE_INVALID', 'CKR_OBJECT_HANDLE_INVALID']);

/** A small generator of numbers from 0 to 1, which the same seed repeats. */
function seedRandom(seed) {
  let state = seed + 1;
  return () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
}

class Server {
  answers = [];
  #next = 0;
  #repairs = 0;

  /** @param call makes a call, and returns its value or else `{ error }` */
  constructor(design, call) {
    this.design = design;
    this.call = call;
    this.pick = seedRandom(design.seed);
    const random = seedRandom(design.seed + 7);
    // each key is used half as often as the one before it
    const chooseKey = () => Math.min(design.keys - 1, Math.floor(-Math.log2(random())));
    this.requests = Array.from({ length: design.requests }, chooseKey);
    this.idle = Array.from({ length: design.pool }, () => this.#connect());
    this.probe = this.#connect();
    call('C_Login', this.probe.session);
    this.keys = Array.from({ length: design.keys }, (_, key) => this.#find(this.probe, key));
  }

  #connect() {
    const session = this.call('C_OpenSession');
    return { session: session.error ? 0 : session, errors: 0 };
  }

  #find({ session }, key) {
    return this.call('find', session, key);
  }

  /** Threads take turns after each call. */
  run() {
    let threads = Array.from({ length: this.design.threads }, () => this.#work());
    while (threads.length > 0) threads = threads.filter((thread) => !thread.next().done);
    return this.answers;
  }

  answerNext() {
    const steps = this.#serve(this.requests[this.#next++ % this.requests.length]);
    for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
  }

  *#work() {
    while (this.#next < this.requests.length) {
      const at = this.#next++;
      if (this.design.health === 'probe' && at % 10 === 0)
        this.call('C_GetSessionInfo', this.probe.session);
      this.answers[at] = yield* this.#serve(this.requests[at]);
    }
  }

  *#serve(key) {
    const tried = [];
    let error;
    for (let attempt = 0; attempt < this.design.attempts; attempt += 1) {
      while (this.idle.length === 0 && tried.length === 0) yield;
      if (this.idle.length === 0) break;
      const held = this.#checkOut();
      tried.push(held);
      error = this.call('C_SignInit', held.session, this.keys[key]).error;
      yield;
      error ??= this.call('C_Sign', held.session).error;
      yield;
      if (!error) break;
      this.#repair(held, key, error);
    }
    this.idle.push(...tried.reverse());
    return !error;
  }

  #checkOut() {
    const { order, health } = this.design;
    const at = { queue: 0, stack: -1, random: Math.floor(this.pick() * this.idle.length) }[order];
    const [held] = this.idle.splice(at, 1);
    if (health === 'checkout' && this.call('C_GetSessionInfo', held.session).error)
      this.#replace(held);
    return held;
  }

  #replace(held) {
    Object.assign(held, this.#connect());
    if (this.design.logsIn) this.call('C_Login', held.session);
  }

  #repair(held, key, error) {
    const { sessions, handles, logsIn } = this.design;
    if (error === 'CKR_DEVICE_REMOVED') this.call('pause');
    if (error === 'CKR_USER_NOT_LOGGED_IN' && logsIn) this.call('C_Login', held.session);
    if (STALE.has(error) && (handles === 'each' || (handles === 'first' && key === 0))) {
      if (logsIn) this.call('C_Login', held.session);
      const found = this.#find(held, key);
      if (!found.error) this.keys[key] = found;
    }
    if (!LOST.has(error)) return;
    held.errors += 1;
    const replaces = {
      none: false,
      once: this.#repairs === 0,
      removed: error === 'CKR_DEVICE_REMOVED',
      third: held.errors >= 3,
      each: true,
      all: true,
    }[sessions];
    if (!replaces) return;
    for (const one of sessions === 'all' ? [held, ...this.idle] : [held]) this.#replace(one);
    if (held.session !== 0) this.#repairs += 1;
  }
}

/** @returns whether it has answered each request */
export const serve = (design, call) => new Server(design, call).run();

function openLibrary(path) {
  const p11 = createRequire(import.meta.url)('pkcs11js');
  const library = new p11.PKCS11();
  library.load(path);
  library.C_Initialize();
  const [slot] = library.C_GetSlotList(true);
  const toHandle = (number) => Buffer.from(new BigUint64Array([BigInt(number)]).buffer);
  const toNumber = (handle) => Number(handle.readBigUInt64LE());
  const calls = {
    C_OpenSession: () => toNumber(library.C_OpenSession(slot, p11.CKF_SERIAL_SESSION)),
    C_Login: (session) => library.C_Login(session, p11.CKU_USER, '1234'),
    C_GetSessionInfo: (session) => library.C_GetSessionInfo(session),
    C_SignInit: (session, key) =>
      library.C_SignInit(session, { mechanism: p11.CKM_ECDSA }, toHandle(key)),
    C_Sign: (session) => library.C_Sign(session, Buffer.alloc(32), Buffer.alloc(64)),
    find(session, key) {
      library.C_FindObjectsInit(session, [
        { type: p11.CKA_CLASS, value: p11.CKO_PRIVATE_KEY },
        { type: p11.CKA_LABEL, value: `key${key}` },
      ]);
      const found = library.C_FindObjects(session);
      library.C_FindObjectsFinal(session);
      return found ? toNumber(found) : { error: 'not found' };
    },
    pause: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200),
  };
  return (name, session = 0, key = 0) => {
    try {
      return calls[name](toHandle(session), key) ?? {};
    } catch (error) {
      return { error: error.message };
    }
  };
}

if (process.argv[1]?.endsWith('server.mjs')) {
  const [path, design, file] = process.argv.slice(2);
  const server = new Server(JSON.parse(design), openLibrary(path));
  const answer = (_, response) => response.writeHead(server.answerNext() ? 200 : 500).end();
  if (file.endsWith('.sock')) createServer(answer).listen(file);
  else writeFileSync(file, JSON.stringify(server.run()));
}
