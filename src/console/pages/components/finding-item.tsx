import type { ComponentChildren as Children } from 'preact';
import { Details } from './layout.js';
import { Mark, type Tone } from './status.js';

interface FindingProps {
  readonly tone: Tone;
  /** such as "Refused" or "Advice" */
  readonly kind: string;
  readonly title: string;
  /** the id by which the manual lists the rule */
  readonly rule: string;
  readonly seen: Children;
  readonly why: Children;
  readonly fix: Children;
}

/** A finding of any verdict, as an item of a list with the class `findings`. */
export const FindingItem = ({ tone, kind, title, rule, seen, why, fix }: FindingProps) => (
  <li class="stack">
    <div class="row">
      <Mark tone={tone}>{kind}</Mark>
      <h3>{title}</h3>
      <code class="muted">[{rule}]</code>
    </div>
    <Details
      items={[
        ['Seen', seen],
        ['Why', why],
        ['Fix', fix],
      ]}
    />
  </li>
);
