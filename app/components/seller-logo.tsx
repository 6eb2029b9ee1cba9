import type { ReactNode } from "react";

/** On white in both themes, because most logos are drawn for it. `logo` is a data URL. */
export function SellerLogo({ logo }: { logo: string }): ReactNode {
  return (
    // oxlint-disable-next-line nextjs/no-img-element -- the image is embedded, so there is nothing to optimize
    <img src={logo} alt="Logo" className="h-10 max-w-40 shrink-0 rounded-md bg-white object-contain p-1" />
  );
}
