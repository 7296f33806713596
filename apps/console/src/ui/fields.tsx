/** Form controls. */
import type { Signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useId } from "preact/hooks";

/** Browsers would otherwise alter the input, or send it to a spelling service. */
export const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;

interface FieldProps {
  label: string;
  value: Signal<string>;
  hint?: ComponentChildren;
}

export function TextField({
  label,
  value,
  hint,
  placeholder,
  isSecret,
}: FieldProps & { placeholder?: string; isSecret?: boolean }): VNode {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        {...VERBATIM}
        id={id}
        {...(isSecret ? { type: "password" } : { type: "text" })}
        value={value.value}
        placeholder={placeholder}
        aria-describedby={hint ? `${id}-hint` : undefined}
        onInput={(event) => (value.value = event.currentTarget.value)}
      />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

interface Choice<Value> {
  label: string;
  value: Value;
  onChange: (value: Value) => void;
}

/** `names` has the text of options that do not show their value, and lists them by default. */
export function Select({
  label,
  value,
  names = {},
  options = Object.keys(names),
  onChange,
}: Choice<string> & { options?: string[]; names?: Readonly<Record<string, string>> }): VNode {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select id={id} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {options.map((option) => (
          <option key={option} value={option}>
            {Object.hasOwn(names, option) ? names[option] : option}
          </option>
        ))}
      </select>
    </div>
  );
}

export function Segmented<Value extends string>({
  label,
  value,
  options,
  onChange,
  disabled = [],
}: Choice<Value> & { options: readonly Value[]; disabled?: readonly Value[] }): VNode {
  const name = useId();
  return (
    <div class="segmented" role="radiogroup" aria-label={label}>
      {options.map((option) => (
        <label key={option}>
          <input
            type="radio"
            name={name}
            checked={option === value}
            disabled={disabled.includes(option)}
            onChange={() => onChange(option)}
          />
          {option}
        </label>
      ))}
    </div>
  );
}

export function Checkboxes({
  label,
  options,
  value,
}: {
  label: string;
  options: readonly string[];
  value: Signal<string[]>;
}): VNode {
  const chosen = value.value;
  const toggle = (option: string): void => {
    value.value = chosen.includes(option)
      ? chosen.filter((one) => one !== option)
      : [...chosen, option];
  };
  return (
    <fieldset>
      <legend>{label}</legend>
      {options.map((option) => (
        <label key={option}>
          <input
            type="checkbox"
            checked={chosen.includes(option)}
            onChange={() => toggle(option)}
          />
          {option}
        </label>
      ))}
    </fieldset>
  );
}

export function required(text: string, what: string): string {
  if (text === "") throw new RangeError(`Enter ${what}.`);
  return text;
}
