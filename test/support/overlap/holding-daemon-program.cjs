// A daemon that can hold one of its calls to the store, an HSM or an XKS proxy, for as long as a
// test asks it to. `holding-daemon.ts` is the other end of its control socket.
const childProcess = require('node:child_process');
const EventEmitter = require('node:events');
const { syncBuiltinESMExports } = require('node:module');
const { createServer } = require('node:net');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');

/** No repairs on a timer, and no pauses that only spare a busy machine. */
const QUICK_LIMITS = {
  repair_interval_ms: 86_400_000,
  repair_pause_ms: 5,
  backup_quiet_ms: 5,
  backup_quiet_poll_ms: 5,
};
/** The daemon writes these records on timers, and not for a request. */
const PERIODIC_RECORDS = /^(?:meta\/audit-seal|kms-usage)/;
/**
 * A later call may overtake a held one, as it can inside an HSM. But an HSM runs some calls in the
 * order of their arrival. This table has each such call, with the earlier one that it waits for.
 */
const WAITS_FOR = {
  'HSM insert': 'HSM discard',
  'HSM login': 'HSM login',
  'HSM partition-call': 'HSM partition-call',
};

/** the calls that are outstanding and not held */
let outstanding = 0;
let finished = 0;
/** the processes that have been started, and have not accepted a connection yet */
const starting = new Set();
/** emits `less` when a call or a start is no longer outstanding */
const activity = new EventEmitter();
/** the points that were passed since `watch` */
let passed = [];
/** how often each call was made since `watch` */
const counts = new Map();
/** the point to hold; once it is reached, it has its call's `target` and `epoch`, and the calls that are `waiting` */
let hold;

const isBusy = () => outstanding > 0 || starting.size > 0;

/** Notes a point, and returns whether its call is the one to hold. */
function reach(point, { target, epoch }) {
  passed.push(point);
  if (hold?.point !== point || hold.target) return false;
  Object.assign(hold, { target, epoch });
  // the daemon starts a process in advance, and uses it only after the release
  starting.clear();
  return true;
}

/** An HSM also checks a call's epoch on arrival, so a newer epoch never overtakes a call. */
function isBehindHeldCall(name, { target, epoch }) {
  if (hold?.target !== target || !hold.point.startsWith('call of ')) return false;
  return hold.point.startsWith(`call of ${WAITS_FOR[name]} `) || epoch > hold.epoch;
}

/** The calls that wait go on in the order in which they came. */
async function waitForRelease() {
  outstanding -= 1;
  activity.emit('less');
  await new Promise((resolve) => hold.waiting.push(resolve));
  outstanding += 1;
}

/** Gives a method two points: before the call is made, and before its answer is delivered. */
function addPoints(prototype, method, nameCall) {
  const original = prototype[method];
  prototype[method] = async function (...args) {
    const name = nameCall(...args);
    if (name === undefined) return await original.apply(this, args);
    counts.set(name, (counts.get(name) ?? 0) + 1);
    const call = `${name} #${counts.get(name)}`;
    const place = { target: this, epoch: args[0].epoch };
    outstanding += 1;
    // unless it must wait, a call is made at once, so that calls keep their order
    if (reach(`call of ${call}`, place) || isBehindHeldCall(name, place)) await waitForRelease();
    try {
      return await original.apply(this, args);
    } finally {
      if (reach(`answer to ${call}`, place)) await waitForRelease();
      outstanding -= 1;
      finished += 1;
      activity.emit('less');
    }
  };
}

/** The part of a store's key that is the same in every trial. */
const nameRecord = (key) => /^(?:(?:kms|iam|meta)\/)?(?:s3|[a-z-]*)/.exec(key)[0];

const nameStoreCall = (verb, key) =>
  PERIODIC_RECORDS.test(key) ? undefined : `store ${verb} ${nameRecord(key)}`;

/** Counts the start of an HSM as an outstanding call. */
function watchStarts(Channel) {
  const { spawn } = childProcess;
  childProcess.spawn = (...args) => {
    const child = spawn(...args);
    starting.add(child);
    return child.once('exit', () => {
      starting.delete(child);
      activity.emit('less');
    });
  };
  syncBuiltinESMExports();
  const connect = Channel.connect.bind(Channel);
  Channel.connect = async (options) => {
    const channel = await connect(options);
    // a connection does not say which process it has reached
    starting.clear();
    activity.emit('less');
    return channel;
  };
}

/** Lets a held call count as its HSM's load, so that the next request prefers another HSM. */
function countHeldCalls({ prototype }) {
  const original = Object.getOwnPropertyDescriptor(prototype, 'inflight');
  Object.defineProperty(prototype, 'inflight', {
    get() {
      return original.get.call(this) + (hold?.target === this ? 1 : 0);
    },
  });
}

const COMMANDS = {
  /** Starts to count calls from 1, and holds `point` when it is reached. */
  watch({ point }) {
    passed = [];
    counts.clear();
    hold = point === undefined ? undefined : { point, waiting: [] };
  },
  release() {
    for (const resume of hold?.waiting ?? []) resume();
    hold = undefined;
  },
  /** Answers when no call is outstanding, except one that is held. */
  async settle() {
    let before;
    do {
      while (isBusy()) await EventEmitter.once(activity, 'less');
      before = finished;
      await sleep(1);
    } while (isBusy() || finished !== before);
    return { finished, isHolding: hold?.target !== undefined };
  },
  listPoints: () => passed,
};

async function serve(socket) {
  for await (const line of createInterface({ input: socket })) {
    const { command, ...params } = JSON.parse(line);
    const result = await COMMANDS[command](params);
    socket.write(`${JSON.stringify({ result })}\n`);
  }
}

async function start() {
  const { LIMITS } = await import('../../../dist/core/limits.js');
  Object.assign(LIMITS, QUICK_LIMITS);
  const { Channel } = await import('../../../dist/cluster/supervision/channel.js');
  const { SqliteStore } = await import('../../../dist/store/sqlite/sqlite.js');
  const { HttpsConnection } = await import('../../../dist/protocol/xks/https-connection.js');
  watchStarts(Channel);
  countHeldCalls(Channel);
  addPoints(Channel.prototype, 'request', ({ operation }) =>
    // status reports and the supervisor ask for `info` at any time
    operation === 'info' ? undefined : `HSM ${operation}`,
  );
  addPoints(SqliteStore.prototype, 'get', (key) => nameStoreCall('get', key));
  addPoints(SqliteStore.prototype, 'range', (prefix) => nameStoreCall('range', prefix));
  addPoints(SqliteStore.prototype, 'commit', ({ writes }) =>
    nameStoreCall('commit', writes[0]?.key ?? ''),
  );
  addPoints(HttpsConnection.prototype, 'send', ({ target }) => `proxy ${target.split('/').pop()}`);
  createServer((socket) => void serve(socket))
    .listen(process.env['TESTS_CONTROL_SOCKET'])
    .unref();
  await import('../../../dist/daemon/main.js');
}

void start();
