"use client";

import { Search } from "lucide-react";
import { type ReactNode, useEffect, useState } from "react";
import { SelectField, TextField } from "./field.tsx";

/** The row above a list: search and filters. */
export function ListControls({ children }: { children: ReactNode }) {
  return <div className="flex flex-col gap-3 sm:flex-row sm:flex-wrap sm:items-end">{children}</div>;
}

/** Somebody who types is not asked for each letter. */
const SETTLE_MS = 250;

export function SearchField(props: {
  label: string;
  placeholder: string;
  /** What is searched for. The field is ahead of it while somebody types. */
  value: string;
  onSearch: (text: string) => void;
}) {
  const { value, onSearch } = props;
  const [text, setText] = useState(value);
  const [searched, setSearched] = useState(value);
  if (value !== searched) {
    // Not by this field: the screen was opened anew.
    setSearched(value);
    setText(value);
  }
  useEffect(() => {
    // Repeating an unchanged search could overwrite a navigation that has just cleared it.
    if (text.trim() === searched) return undefined;
    const timer = setTimeout(() => {
      setSearched(text.trim());
      onSearch(text.trim());
    }, SETTLE_MS);
    return () => clearTimeout(timer);
  }, [text, searched, onSearch]);
  return (
    <div className="relative min-w-0 flex-1 sm:min-w-52">
      <TextField
        type="search"
        hideLabel
        label={props.label}
        placeholder={props.placeholder}
        value={text}
        onChange={(event) => setText(event.target.value)}
        className="[&_input]:pl-9"
      />
      <Search aria-hidden className="pointer-events-none absolute top-2.5 left-3 size-4 text-muted" />
    </div>
  );
}

/** A value, and the name it is chosen by. */
export type Option<Value extends string> = readonly [value: Value, name: string];

/** One of a few values, without a label in sight: its place and the names say what it is. */
export function FilterField<Value extends string>(props: {
  label: string;
  className: string;
  options: readonly Option<Value>[];
  value: Value;
  onChange: (value: Value) => void;
}) {
  const { options, onChange, ...rest } = props;
  return (
    <SelectField
      hideLabel
      {...rest}
      onChange={({ target }) => {
        const chosen = options.find(([value]) => value === target.value);
        if (chosen !== undefined) onChange(chosen[0]);
      }}
    >
      {options.map(([value, name]) => (
        <option key={value} value={value}>
          {name}
        </option>
      ))}
    </SelectField>
  );
}

/** The options of a record of names. */
export function optionsOf<Value extends string>(
  names: Readonly<Record<Value, string | { readonly name: string }>>,
): Option<Value>[] {
  const entries = Object.entries<string | { readonly name: string }>(names);
  return entries.map(([value, named]) => [value as Value, typeof named === "string" ? named : named.name]);
}
