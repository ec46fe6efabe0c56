import { parsePairs, plural } from '../state/format.js';
import { TextArea, type FieldProps } from './fields.js';

/**
 * Lines of `name=value`. Commas and spaces are legal in both, so it shows what it has read.
 * @param props.isRepeatable whether a name may have several values. Otherwise its last line counts
 */
export function PairsField(props: FieldProps & { isRepeatable?: boolean }) {
  const lines = parsePairs(props.value);
  const pairs = (props.isRepeatable ? lines : [...new Map(lines)]).map((pair) =>
    pair.map((text) => JSON.stringify(text)).join(' = '),
  );
  return (
    <TextArea rows={Math.max(1, lines.length)} {...props}>
      {pairs.length > 0 && (
        <span class="muted verbatim">
          Read as {plural(pairs.length, 'pair')}: {pairs.join(', ')}
        </span>
      )}
    </TextArea>
  );
}
