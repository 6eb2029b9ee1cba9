"use client";

import { CYCLE_NAME_PATTERN } from "../../../lib/rules/billing/cycle.ts";
import { cycleMonth } from "../billing/cycle-text.ts";
import { CheckboxField } from "../ui/field.tsx";
import { FilterField, ListControls, SearchField } from "../lists/list-controls.tsx";
import { useIsFeatureOffered } from "../billing/standalone.tsx";
import { useFeatures } from "../billing/use-features.ts";
import { useFilter, useTextFilter } from "../ui/use-filter.ts";
import type { EntryFilter } from "./entry-list.tsx";

const UNCOUNTED = { shown: true, hidden: true };

interface ChosenEntries {
  readonly filter: EntryFilter;
  readonly choose: {
    readonly text: (text: string) => void;
    readonly cycle: (cycle: string) => void;
    readonly feature: (feature: string) => void;
    readonly all: (all: boolean) => void;
  };
}

/**
 * Returns the filters of an entry list, which are stored in the URL. If `allFirst` is true, the default filter also
 * shows entries that were not counted as usage.
 */
export function useEntryFilter(allFirst: boolean): ChosenEntries {
  const [text, setText] = useTextFilter();
  const [cycle, setCycle] = useTextFilter("cycle");
  const [feature, setFeature] = useTextFilter("feature");
  const features = useFeatures();
  const [uncounted, setUncounted] = useFilter("uncounted", UNCOUNTED, allFirst ? "shown" : "hidden");
  return {
    filter: {
      all: uncounted === "shown",
      text: emptyToUndefined(text),
      // The URL can contain any text, and the query accepts only valid cycle names.
      cycle: CYCLE_NAME_PATTERN.test(cycle) ? cycle : undefined,
      feature: features.find(({ key }) => key === feature)?.key,
    },
    choose: {
      text: setText,
      cycle: setCycle,
      feature: setFeature,
      all: (all) => setUncounted(all ? "shown" : "hidden"),
    },
  };
}

/** The filter controls of an entry list, shared by the customer's and the operator's screens. */
export function EntryFilters(props: {
  chosen: ChosenEntries;
  /** The cycles before the current one, newest first. */
  earlier: readonly string[];
}) {
  const { filter, choose } = props.chosen;
  const isOffered = useIsFeatureOffered([filter.feature]);
  const features = useFeatures().filter(({ key }) => isOffered(key));
  // Also offer the cycle that the URL names, however old it is.
  const offered = [...new Set([...props.earlier, ...(filter.cycle === undefined ? [] : [filter.cycle])])];
  return (
    <ListControls>
      <SearchField
        label="Search entries"
        placeholder="Job ID, key or short link code…"
        value={filter.text ?? ""}
        onSearch={choose.text}
      />
      <FilterField
        label="Cycle"
        className="sm:w-40"
        options={[["", "This cycle"], ...offered.map((cycle) => [cycle, cycleMonth(cycle)] as const)]}
        value={filter.cycle ?? ""}
        onChange={choose.cycle}
      />
      <FilterField
        label="Feature"
        className="sm:w-40"
        options={[["", "All features"], ...features.map(({ key, name }) => [key, name] as const)]}
        value={filter.feature ?? ""}
        onChange={choose.feature}
      />
      <div className="flex h-9 items-center">
        <CheckboxField
          label="Include uncounted"
          checked={filter.all}
          onChange={({ target }) => choose.all(target.checked)}
        />
      </div>
    </ListControls>
  );
}

/** Converts an empty filter value, which means "all", to undefined. */
function emptyToUndefined<Text extends string>(text: Text): Exclude<Text, ""> | undefined {
  return text === "" ? undefined : (text as Exclude<Text, "">);
}
