import type { ReactNode } from "react";
import { TextField } from "../../components/ui/field.tsx";

export function SearchBox({ query }: { query?: string }): ReactNode {
  return (
    <form role="search" action="/docs/search" className="mb-3 max-w-3xl">
      <TextField
        label="Search the docs"
        hideLabel
        type="search"
        name="q"
        defaultValue={query}
        placeholder="Search"
        maxLength={100}
        required
      />
    </form>
  );
}
