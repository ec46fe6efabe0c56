// @ts-check
// Lets one commit fail at each call of one kind in turn, and prints what the store then shows.
// Its arguments are the module of the store, a folder, and the fault's call, errno and length.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';

const [module = '', directory = '', call, errno, length] = process.argv.slice(2);
const faultFile = process.env['FAILING_DISK'] ?? '';
/** @type {typeof import('../../../src/store/sqlite/sqlite.js')} */
const { SqliteStore } = await import(module);

/** @param {Promise<unknown>} request */
const findFailure = (request) =>
  request.then(
    () => undefined,
    ({ message, detail }) => ({ message, cause: detail?.cause }),
  );

/**
 * @param {import('../../../src/store/store.js').Store} store
 * @param {string[]} keys
 */
const put = (store, keys) =>
  store.commit({
    compares: [],
    writes: keys.map((key) => ({ op: 'put', key, value: new Uint8Array(2_000) })),
  });

/** @param {import('../../../src/store/store.js').Store} store */
const list = async (store) => (await store.range('')).entries.map(({ key }) => key).join('');

/** @param {import('../../../src/store/store.js').Watch} watch */
async function readUpToLast(watch) {
  let keys = '';
  for await (const { events } of watch) {
    keys += events.map(({ key }) => key).join('');
    if (keys.endsWith('z')) break;
  }
  return keys;
}

/** @param {number} first the first call that fails */
async function tryCommit(first) {
  const folder = `${directory}/${first}`;
  const store = await SqliteStore.open(folder);
  const file = store.watchFile(folder);
  const watch = await store.watch('', 0);
  await put(store, ['a']);

  writeFileSync(faultFile, `${call} ${errno} ${first} ${first + Number(length) - 1}`);
  const [failure, sharedRead] = await Promise.all([
    findFailure(put(store, ['b', 'c'])),
    findFailure(store.range('')),
  ]);
  const laterRead = await findFailure(store.range(''));
  const isInjected = readFileSync(faultFile, 'utf8').includes('!');
  rmSync(faultFile);

  const stop = store.failed?.reason?.message;
  const served = stop ?? {
    listed: await list(store),
    isOverwritten: file.isOverwritten,
    watched: await put(store, ['z']).then(() => readUpToLast(watch)),
  };
  await store[Symbol.asyncDispose]();
  const reopened = await SqliteStore.open(folder);
  const stored = await list(reopened);
  await reopened[Symbol.asyncDispose]();
  return { isInjected, failure, isReadable: !sharedRead && !laterRead, served, stored };
}

const trials = [];
for (let first = 1; ; first += 1) {
  const trial = await tryCommit(first);
  if (!trial.isInjected) break;
  trials.push(trial);
}
process.stdout.write(JSON.stringify(trials));
