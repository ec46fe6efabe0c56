import { findTone, Mark, type Tone } from './status.js';

interface ClusterWithHsms {
  readonly state: string;
  readonly hsms: readonly { readonly state: string }[];
}

/** A cluster's own state stays ACTIVE while its HSMs are down, so this looks at them too. */
export function judgeCluster({ state, hsms }: ClusterWithHsms): { tone: Tone; text: string } {
  if (state !== 'ACTIVE') return { tone: findTone(state), text: state };
  const active = hsms.filter((hsm) => hsm.state === 'ACTIVE').length;
  if (active === 0) return { tone: 'bad', text: 'ACTIVE, but unavailable' };
  if (active < hsms.length) return { tone: 'warn', text: 'ACTIVE, but degraded' };
  return { tone: 'ok', text: state };
}

export function ClusterState({ cluster }: { cluster: ClusterWithHsms }) {
  const { tone, text } = judgeCluster(cluster);
  return <Mark tone={tone}>{text}</Mark>;
}
