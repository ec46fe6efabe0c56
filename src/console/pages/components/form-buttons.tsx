import { useSignal } from '@preact/signals';
import { createContext, type ComponentChildren as Children } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { failure, type FormPresence } from '../state/actions.js';
import { ErrorNotice } from './layout.js';

export const CurrentForm = createContext<FormPresence | undefined>(undefined);

/** The row of buttons below some fields. The errors of their actions appear above it. */
export function FormButtons({ children }: { children: Children }) {
  const isPresent = useSignal(true);
  const row = useRef<HTMLDivElement>(null);
  const own = failure.value?.form === isPresent ? failure.value.error : undefined;
  // a field shows the errors that name it
  const error = own?.field === undefined ? own : undefined;
  useLayoutEffect(() => () => void (isPresent.value = false), []);
  useLayoutEffect(() => {
    if (error) row.current?.scrollIntoView({ block: 'nearest' });
  }, [error]);
  return (
    <CurrentForm.Provider value={isPresent}>
      <ErrorNotice error={error} />
      <div ref={row} class="row">
        {children}
      </div>
    </CurrentForm.Provider>
  );
}
