import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import { ListBody } from "../../app/components/list-body.tsx";
import { listOf } from "../../app/components/use-list.ts";

const ONE_PAGE = { cursor: null, number: 1, forth: () => {}, back: () => {} };

/** What a list says; `isAnswered`: whether the rows are those that are asked for now, or of the question before. */
function said(rows: readonly string[], isAnswered: boolean, pages = ONE_PAGE): string {
  const page = { cursor: null };
  return renderToStaticMarkup(
    ListBody({
      list: listOf(isAnswered ? page : undefined, page, pages),
      rows,
      what: "links",
      loading: "your links",
      noneFits: "No link fits",
      isFiltered: true,
      children: (shown) => shown.join(),
    }),
  );
}

test("rows stay while others are on their way; that there were none does not", () => {
  expect(said(["autumn"], true)).toBe("autumn");
  expect(said(["autumn"], false)).toBe("autumn");
  expect(said([], true)).toBe("No link fits");
  expect(said([], false)).toContain("Loading your links");
});

test("the way to other pages stays while the one after an empty page is on its way", () => {
  const second = { ...ONE_PAGE, number: 2 };
  expect(said([], false, second)).toContain("Loading your links");
  expect(said([], false, second)).toContain("Pages of links");
});

test("the page after one that was just full says that the list has ended, not that nothing fits", () => {
  expect(said([], true, { ...ONE_PAGE, number: 2 })).toContain("No more results");
});
