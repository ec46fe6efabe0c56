import { clusters } from '../state/live.js';

/** An HSM's id, after the letter of its zone if it is still in a cluster. */
export function HsmName({ id }: { id: string }) {
  const zone = clusters.value.flatMap(({ hsms }) => hsms).find((hsm) => hsm.id === id)?.az;
  return (
    <span class="hsm-name">
      <span class="zone-letter" title={zone} aria-hidden="true">
        {zone?.at(-1) ?? '–'}
      </span>
      {id}
    </span>
  );
}
