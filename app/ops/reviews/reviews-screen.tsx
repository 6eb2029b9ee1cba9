"use client";

import { Stamp } from "lucide-react";
import Link from "next/link";
import { useState } from "react";
import { api } from "../../../convex/_generated/api";
import { linkClass } from "../../components/button.tsx";
import { filterBy, FilteredList } from "../../components/filtered-list.tsx";
import { optionsOf } from "../../components/list-controls.tsx";
import { Panel, ScreenHead } from "../../components/panel.tsx";
import { Empty } from "../../components/states.tsx";
import { useFilter, useTextFilter } from "../../components/use-filter.ts";
import { useList } from "../../components/use-list.ts";
import { DecideDialog } from "./decide-dialog.tsx";
import { ReviewItem } from "./review-item.tsx";
import { KINDS, type ReviewView } from "./words.ts";

type Status = ReviewView["status"];

const STATES: readonly (readonly [Status, string])[] = [
  ["open", "Open"],
  ["decided", "Decided"],
  ["withdrawn", "Withdrawn"],
];
const TITLES: Record<Status, { title: string; none: string }> = {
  open: { title: "Waiting for a decision", none: "Nothing waits for a decision" },
  decided: { title: "Decided", none: "Nothing was decided yet" },
  withdrawn: { title: "Withdrawn: nothing was left to decide", none: "Nothing was withdrawn" },
};

/** What a person has to decide, and what was decided. `userId` is who signs here. */
export function ReviewsScreen({ userId }: { userId: string }) {
  const [status, setStatus] = useFilter("status", TITLES, "open");
  const [kind, setKind] = useFilter("kind", KINDS, "");
  const [text, setText] = useTextFilter();
  const list = useList(api.screensOperators.reviews, {
    status,
    ...(kind === "" ? {} : { kind }),
    ...(text === "" ? {} : { text }),
  });
  const [asked, setAsked] = useState<ReviewView | null>(null);
  const [isAsking, setIsAsking] = useState(false);
  // As it is now: more usage may have come late since the click, and what is signed is what is booked.
  const shown = list.page?.reviews.find(({ id }) => id === asked?.id) ?? asked;
  const isFiltered = kind !== "" || text !== "";
  return (
    <>
      <ScreenHead title="Reviews">
        What the workers found and must not decide by themselves. Each decision is signed by you and stays in
        the audit.
      </ScreenHead>
      <Panel id="reviews" title={TITLES[status].title}>
        <FilteredList
          search={{
            label: "Search reviews",
            placeholder: "Account, detail or id…",
            value: text,
            onSearch: setText,
          }}
          filters={[
            filterBy("Kind", [["", "All kinds"], ...optionsOf(KINDS)], kind, setKind),
            filterBy("State", STATES, status, setStatus),
          ]}
          list={list}
          rows={list.page?.reviews}
          what="reviews"
          loadingRows={5}
          isFiltered={isFiltered}
          noneYet={
            <Empty icon={Stamp} title={TITLES[status].none}>
              {status === "open" && (
                <>
                  Late usage, dead events, missed webhooks and reports that keep failing would be here. To see
                  one with the emulator, switch on &ldquo;Writes fail (503)&rdquo; at{" "}
                  <Link href="/ops/faults" className={linkClass}>
                    Faults
                  </Link>
                  , run a job to its end and change the plan: its agreement ends before the usage could be
                  sent. Within a minute that is here.
                </>
              )}
            </Empty>
          }
        >
          {(reviews) => (
            <ul aria-label="Reviews" className="flex flex-col divide-y divide-line">
              {reviews.map((review) => (
                <ReviewItem
                  key={review.id}
                  review={review}
                  onDecide={() => {
                    setAsked(review);
                    setIsAsking(true);
                  }}
                />
              ))}
            </ul>
          )}
        </FilteredList>
      </Panel>
      {shown !== null && (
        <DecideDialog
          key={shown.id}
          review={shown}
          userId={userId}
          isOpen={isAsking}
          onClose={() => setIsAsking(false)}
        />
      )}
    </>
  );
}
