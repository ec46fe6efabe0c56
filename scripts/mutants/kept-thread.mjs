// vitest starts a thread for each run, which takes longer than most mutants' tests. This pool keeps
// one thread, and loads only the modules again that depend on a mutated file.
import { resolve } from 'node:path';
import { ThreadsPoolWorker } from 'vitest/node';

/** Lists these files, and all that import them directly or indirectly. */
function listDependents({ moduleGraph }, files) {
  const findModules = (file) => [...(moduleGraph.getModulesByFile(resolve(file)) ?? [])];
  const modules = new Set(files.flatMap(findModules));
  for (const { importers } of modules) for (const importer of importers) modules.add(importer);
  return [...modules].map(({ file }) => file);
}

class KeptThread extends ThreadsPoolWorker {
  #environment;
  #mutatedFiles;
  #started;
  #config;
  #staleFiles = [];

  constructor(options, mutatedFiles) {
    super(options);
    this.#environment = options.project.vite.environments.ssr;
    this.#mutatedFiles = mutatedFiles;
  }

  start() {
    return (this.#started ??= super.start());
  }

  /** The thread ends when StrykerJS ends this process. */
  async stop() {}

  send(message) {
    if (message.type === 'start') this.#beginRun(message);
    else if (message.type === 'run') this.#runFiles(message);
    else if (message.type === 'stop') this.#answer('stopped');
    else super.send(message);
  }

  #beginRun(message) {
    if (this.#config) this.#answer('started');
    else super.send(message);
    // it has the names of the tests that cover this mutant
    this.#config = message.context.config;
    this.#staleFiles = listDependents(this.#environment, this.#mutatedFiles);
  }

  #runFiles(message) {
    const invalidates = this.#staleFiles.splice(0);
    super.send({ ...message, context: { ...message.context, config: this.#config, invalidates } });
  }

  #answer(type) {
    setImmediate(() => this.thread.emit('message', { type, __vitest_worker_response__: true }));
  }
}

/** A plugin, because StrykerJS overrides the configuration's `pool`. */
export const keepThread = (mutatedFiles) => ({
  name: 'keep-thread',
  configureVitest({ project: { config } }) {
    let thread;
    config.pool = 'kept-thread';
    config.poolRunner = {
      name: config.pool,
      createPoolWorker: (options) => (thread ??= new KeptThread(options, mutatedFiles)),
    };
  },
});
