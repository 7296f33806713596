import { render } from "preact";

render(<h1>Titan</h1>, document.body);
