"""Changes files at its first start, and asserts after a restart that their state is one that a file system allows.

Usage: files.py SEED. It logs which kinds of change were lost.
"""

import mmap, os, random, sys, time

rng, PAGE = random.Random(int(sys.argv[1])), 4096
is_restart = os.path.exists("started")
for name in ["started", "mapped"] * (not is_restart):
    with open(name, "wb") as file:
        file.write(bytes(4 * PAGE))
os.sync()


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def write(path, text):
    with open(path, "x") as file:
        file.write(text)
    sync(path)


def scan(directory):
    for entry in os.scandir(directory):
        if entry.is_symlink():
            yield entry.path, "-> " + os.readlink(entry)
        elif entry.is_dir():
            yield from [(entry.path, None), *scan(entry.path)]
        else:
            yield entry.path, open(entry).read()


def move(tree, source, target):
    is_moved = lambda path: path == source or path.startswith(source + "/")
    return {target + path[len(source) :] if is_moved(path) else path: it for path, it in tree.items() if path != target}


# Both starts generate the same operations on a model. Only the first one executes them.
execute = lambda call, *arguments: is_restart or call(*arguments)
execute(os.mkdir, "t")
execute(sync, ".")
states, durable = [{}], 0
for step in range(40):
    tree = dict(states[-1])
    directories = ["t", *sorted(it for it in tree if tree[it] is None)]
    files = sorted(it for it in tree if tree[it] is not None)
    empty = [it for it in directories[1:] if not any(path.startswith(it + "/") for path in tree)]
    parent, source = rng.choice(directories), rng.choice(files or [None])
    new, choice = f"{parent}/{step}", rng.randrange(8) if step > 11 else step % 3
    if choice == 0 and step < 12:
        execute(write, new, str(step))
        tree[new], durable = str(step), len(states)
    elif choice in (0, 1):
        execute(os.mkdir, new)
        tree[new] = None
    elif choice == 2 or not source:
        execute(os.symlink, "/etc/passwd", new)
        tree[new] = "-> /etc/passwd"
    elif choice == 3:
        execute(os.unlink, "/data/" + source)
        del tree[source]
    elif choice == 4 and len(files) > 1:
        target = rng.choice([it for it in files if it != source])
        execute(os.rename, source, target)
        tree = move(tree, source, target)
    elif choice == 5 and empty:
        execute(os.rmdir, empty[0])
        del tree[empty[0]]
    elif choice == 6 and parent != "t":
        execute(os.rename, parent, f"t/{step}")
        tree = move(tree, parent, f"t/{step}")
    else:
        execute(os.rename, source, new)
        tree = move(tree, source, new)
        if step < 25:
            execute(sync, parent)
            durable = len(states)
    states.append(tree)

pages = mmap.mmap(os.open("mapped", os.O_RDWR), 0)
if is_restart:
    found = dict(scan("t"))
    assert found in states[durable:], f"{found} is not a state since the last sync"
    assert all(pages[it : it + PAGE] in (b"a" * PAGE, b"b" * PAGE) for it in range(0, 4 * PAGE, PAGE))
    print("lost operations" * (found != states[-1]), "lost stores" * (b"a" in pages[:]), "verified")
else:
    pages[:] = b"a" * 4 * PAGE
    pages.flush()
    pages[:] = b"b" * 4 * PAGE
    os.ftruncate(os.open("mapped", os.O_RDWR), 4 * PAGE)  # This keeps the size, and syncs nothing.
time.sleep(99)
