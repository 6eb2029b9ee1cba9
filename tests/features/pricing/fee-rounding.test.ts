/** @module-tag slow */
import { test } from "vitest";
import { updateCustomer, day, fee, runStory, type Story, toTestRows, expectTotal } from "./story.ts";

const oneByOne = Array.from({ length: 300 }, (_, index) => updateCustomer({ seats: index + 2 }));
const plans = { team: fee("4", true) };

const STORIES: Story[] = [
  [
    "300 seats added at once",
    { plan: "team" },
    [day(20), updateCustomer({ seats: 301 }), expectTotal("404.00")],
    plans,
  ],
  ["300 seats added one by one", { plan: "team" }, [day(20), ...oneByOne, expectTotal("404.00")], plans],
];

test.each(toTestRows(STORIES))("%s", (_, story) => runStory(story));
