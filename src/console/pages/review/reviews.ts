import { signal } from '@preact/signals';
import type { Review } from '../../../protocol/cloudhsm/review.js';
import type { Action } from '../state/actions.js';
import { call } from '../state/api.js';
import { clusters } from '../state/live.js';
import { sh } from '../../../core/text/shell-words.js';

/**
 * This tab's latest review of each cluster. A review is not a query, because its requests are
 * audited, and because its steps must not change while someone follows them.
 */
export const reviews = signal<Readonly<Record<string, ShownReview>>>({});

export type ShownReview = Review & { readonly isOutdated: () => boolean };

const describeHsms = (cluster: string): string =>
  String(clusters.value.find(({ id }) => id === cluster)?.hsms.map(({ id, state }) => id + state));

export const reviewCluster = (cluster: string): Action<void> => ({
  command: sh`keyspan cluster review ${cluster}`,
  run: async () => {
    const hsms = describeHsms(cluster);
    const review = await call('ClusterReview', { cluster });
    const isOutdated = (): boolean => describeHsms(cluster) !== hsms;
    reviews.value = { ...reviews.value, [cluster]: { ...review, isOutdated } };
  },
});
