// vitest starts a thread for each run, which takes longer than most mutants' tests. This pool keeps
// one thread, with its packages, and loads only Keyspan's own modules again.
import { ThreadsPoolWorker } from 'vitest/node';

class KeptThread extends ThreadsPoolWorker {
  #project;
  #started;
  #config;
  #staleFiles = [];

  constructor(options) {
    super(options);
    this.#project = options.project;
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
    const files = this.#project.vite.environments.ssr.moduleGraph.fileToModulesMap.keys();
    this.#staleFiles = [...files].filter((file) => !file.includes('/node_modules/'));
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
export const keepThread = {
  name: 'keep-thread',
  configureVitest({ project: { config } }) {
    let thread;
    config.pool = 'kept-thread';
    config.poolRunner = {
      name: config.pool,
      createPoolWorker: (options) => (thread ??= new KeptThread(options)),
    };
  },
};
