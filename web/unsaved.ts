// Asks before an unsaved edit is lost. A page has one editor at most. route.ts asks before each change of the page.
import { useLayoutEffect } from "react";

// Set exactly while an editor has unsaved changes.
let closeEditor: (() => void) | undefined;

/** Registers an editor while `isChanged` holds. `close` runs when the user agrees to discard the changes. */
export function useUnsaved(isChanged: boolean, close: () => void): void {
  useLayoutEffect(() => {
    if (!isChanged) return undefined;
    closeEditor = close;
    return forgetEdit;
  }, [isChanged, close]);
}

/** Ends the protection at once, so that an editor can open another page after saving. */
export function forgetEdit(): void {
  closeEditor = undefined;
}

/** Returns false if the user keeps an unsaved edit. The browser's dialog blocks, so the caller can stop a click. */
export function confirmDiscard(): boolean {
  if (closeEditor === undefined) return true;
  const discards = confirm("Discard your unsaved changes?");
  if (discards) {
    closeEditor();
    forgetEdit();
  }
  return discards;
}

// Before a reload or the closing of the tab, the browser asks with its own text.
addEventListener("beforeunload", (event) => {
  if (closeEditor !== undefined) event.preventDefault();
});
