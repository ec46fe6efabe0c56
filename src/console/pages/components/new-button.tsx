interface NewButtonProps {
  readonly children: string;
  readonly isOpen: boolean;
  readonly setOpen: (isOpen: boolean) => void;
}

/** Opens and closes the form that creates something. */
export const NewButton = ({ children, isOpen, setOpen }: NewButtonProps) => (
  <button
    type="button"
    class={isOpen ? undefined : 'primary'}
    aria-expanded={isOpen}
    onClick={() => setOpen(!isOpen)}
  >
    {children}
  </button>
);
