/**
 * The completion script for each shell. `keyspan complete` prints one line per candidate, with a
 * tab before its description. If there are no candidates, the shell offers file names.
 */
export const SCRIPTS = {
  bash: `_keyspan() {
  local value
  COMPREPLY=()
  while IFS=$'\\t' read -r value _; do
    COMPREPLY+=("$value")
  done < <("\${COMP_WORDS[0]}" complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _keyspan keyspan`,

  zsh: `#compdef keyspan
_keyspan() {
  local -a lines found
  local line
  lines=("\${(@f)$("$words[1]" complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  for line in $lines; do
    found+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}")
  done
  if (( $#found )); then _describe keyspan found; else _files; fi
}
if [[ $funcstack[1] == _keyspan ]]; then _keyspan "$@"; else compdef _keyspan keyspan; fi`,

  fish: `function __keyspan_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    test -n "$current"; or set current ''
    set -l found (command $words[1] complete -- $words[2..-1] $current 2>/dev/null)
    if test (count $found) -gt 0
        printf '%s\\n' $found
    else
        __fish_complete_path $current
    end
end
complete -c keyspan -f -a '(__keyspan_complete)'`,
} as const satisfies Record<string, string>;

export type Shell = keyof typeof SCRIPTS;
