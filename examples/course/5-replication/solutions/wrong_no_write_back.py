"""Returns the latest value that a Get finds, without storing it on a majority first.

If an unfinished Put has reached only a minority, one Get can return the new value and a later Get the old one.

Fails: test_reads_agree_after_an_interrupted_write
"""

from correct import ReplicatedStore


class NoWriteBack(ReplicatedStore):
    def start_update(self, request, progress):
        if progress.value is None:
            self.finish(request, progress)
        else:
            super().start_update(request, progress)
