import type { ServerResponse } from 'node:http';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { CLOSED_LINE, type StateChange } from '../../protocol/console/frames.js';
import { replyWithError } from '../../operator/json-actions.js';
import { LiveView, type LiveSources } from './live-view.js';

export interface LiveFeedOptions extends LiveSources {
  readonly log: Logger;
  /** called with true when the first page arrives, and with false some time after the last left */
  readonly watched: (isWatched: boolean) => void;
}

/** Sends frames to the open pages. Without a page it has no timer and observes nothing. */
export class LiveFeed implements Disposable {
  readonly #options: LiveFeedOptions;
  readonly #pages = new Set<ServerResponse>();
  #view: LiveView | undefined;
  #next: NodeJS.Timeout | undefined;
  #hurry: NodeJS.Timeout | undefined;
  #linger: NodeJS.Timeout | undefined;
  #isDisposed = false;

  constructor(options: LiveFeedOptions) {
    this.#options = options;
    this.#lingerIfEmpty();
  }

  add(page: ServerResponse): void {
    if (this.#pages.size >= LIMITS.console_pages_max) {
      const message = `The console is already open in ${LIMITS.console_pages_max} pages.`;
      return replyWithError(page, 429, new KeyspanError('ThrottlingException', message));
    }
    page.writeHead(200, { 'content-type': 'application/x-ndjson' }).flushHeaders();
    this.#pages.add(page);
    page.once('close', () => {
      this.#pages.delete(page);
      this.#lingerIfEmpty();
    });
    clearTimeout(this.#linger);
    if (!this.#view) this.#options.watched(true);
    this.#view ??= new LiveView(this.#options);
    this.#tick();
  }

  noteChange(change: Omit<StateChange, 'atMs'>): void {
    this.#view?.noteChange(change);
    this.hurry();
  }

  /** Sends the next frame early, because something has changed. */
  hurry(): void {
    if (!this.#view || this.#hurry) return;
    this.#hurry = setTimeout(() => {
      this.#hurry = undefined;
      this.#tick();
    }, LIMITS.console_change_delay_ms);
  }

  /** Tells the pages that it is no use to reconnect. */
  sayClosed(): void {
    for (const page of this.#pages) page.end(`${CLOSED_LINE}\n`);
    this.#pages.clear();
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    clearTimeout(this.#linger);
    this.#stopWatching();
  }

  /** Sends a frame once the HSMs have answered, or without their answers if they are slow. */
  #tick(): void {
    const view = this.#view;
    if (!view) return;
    const { console_frame_interval_ms: intervalMs } = LIMITS;
    let isSent = false;
    const send = (): void => {
      if (isSent || this.#view !== view) return;
      isSent = true;
      const isBusy = this.#send(view) > LIMITS.console_busy_rate_per_s;
      this.#after(isBusy ? 2 * intervalMs : intervalMs, () => this.#tick());
    };
    this.#after(intervalMs / 5, send);
    const warn = (err: unknown): void =>
      this.#options.log.warn({ err }, 'could not get the status');
    view.refresh().then(send, warn);
  }

  #after(ms: number, run: () => void): void {
    clearTimeout(this.#next);
    this.#next = setTimeout(run, ms);
  }

  /** @returns the current number of requests per second */
  #send(view: LiveView): number {
    const frame = view.takeFrame();
    if (!frame) return 0;
    const line = `${JSON.stringify(frame)}\n`;
    // a page that is slow to read misses frames, so nothing piles up for it
    for (const page of this.#pages) if (!page.writableNeedDrain) page.write(line);
    return frame.clusters.reduce((sum, { traffic }) => sum + traffic.rate, 0);
  }

  #lingerIfEmpty(): void {
    if (this.#pages.size > 0 || this.#isDisposed) return;
    this.#linger = setTimeout(() => {
      this.#stopWatching();
      this.#options.watched(false);
    }, LIMITS.console_linger_ms);
  }

  #stopWatching(): void {
    clearTimeout(this.#next);
    this.#view = undefined;
  }
}
