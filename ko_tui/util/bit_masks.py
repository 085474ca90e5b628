"""Sets of small numbers, as the bits of an integer."""

from collections.abc import Hashable, Iterable, Iterator, Sequence


def mask_of(numbers: Iterable[int]) -> int:
    """Return the mask with these bits."""
    mask = 0
    for number in numbers:
        mask |= 1 << number
    return mask


def lowest_bit(mask: int) -> int:
    """Return the smallest number of a mask that is not empty."""
    return (mask & -mask).bit_length() - 1


def set_bits(mask: int) -> Iterator[int]:
    """Yield the numbers of a mask in ascending order."""
    digits = bin(mask)[:1:-1]
    number = digits.find("1")
    while number >= 0:
        yield number
        number = digits.find("1", number + 1)


def merge_masks[K: Hashable](pairs: Iterable[tuple[K, int]]) -> dict[K, int]:
    """Return the union of the masks of each key."""
    masks: dict[K, int] = {}
    for key, mask in pairs:
        masks[key] = masks.get(key, 0) | mask
    return masks


def masks_by_key[K: Hashable](keys: Iterable[K]) -> dict[K, int]:
    """Return the positions at which each key occurs."""
    return merge_masks((key, 1 << number) for number, key in enumerate(keys))


def refine(whole: int, masks: Iterable[int]) -> list[int]:
    """Divide a mask into the fewest parts that are each inside or outside of every one of ``masks``."""
    parts = [whole] if whole else []
    for mask in dict.fromkeys(masks):
        parts = [half for part in parts for half in (part & mask, part & ~mask) if half]
    return parts


def overlay[K: Hashable](labelled: Iterable[tuple[int, K]]) -> list[tuple[int, tuple[K, ...]]]:
    """Cut overlapping sets into disjoint ones. Each has the labels of all the sets that contain it."""
    labels_by_set: dict[int, list[K]] = {}
    for mask, label in labelled:
        labels_by_set.setdefault(mask, []).append(label)
    parts: list[tuple[int, tuple[K, ...]]] = []
    covered = 0
    for mask, labels in labels_by_set.items():
        if mask & covered:
            _cut_parts(parts, mask, labels)
        if uncovered := mask & ~covered:
            parts.append((uncovered, tuple(labels)))
        covered |= mask
    return parts


def _cut_parts[K: Hashable](parts: list[tuple[int, tuple[K, ...]]], mask: int, labels: Sequence[K]) -> None:
    for index in [index for index, (part, _) in enumerate(parts) if part & mask]:
        part, old_labels = parts[index]
        parts[index] = part & mask, (*old_labels, *labels)
        if outside := part & ~mask:
            parts.append((outside, old_labels))
