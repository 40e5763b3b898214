// The functions that only the Python package calls. They follow the rules of relaxed.h, and may change in any version.
#ifndef PYTHONFUNCTIONS_H
#define PYTHONFUNCTIONS_H

#include "relaxed.h"

/// Describes the library as JSON: `version`, and the `options` of train, staleness and report. Each option has `name`,
/// `soughtAs` (its names in other programs), `section`, `value` (a placeholder such as "file"; null for a
/// flag), `choices`, `repeats` (whether it may be given several times), `forOwnProblem` (whether a `relaxed_problem` can
/// use it) and `help` (a text for each verb that accepts it). `algorithms` has the settings of each built-in algorithm,
/// and `codecs` and `optimizers` have names.
///
/// The text is copied in the same way as by `relaxed_job_text`.
int relaxed_describe(char *text, size_t capacity, size_t *length);

/// Summarises a JSON list of records that differ only in their seeds. The result has the form of an entry of `summary`
/// in a record file. It is copied in the same way as by `relaxed_job_text`.
int relaxed_summarise(const char *records, char *text, size_t capacity, size_t *length);

/// Groups the runs of a record file's JSON into series, and names them as `relaxed report` does. The result is a JSON
/// list in which each series has a `name`, the indices of its `runs`, and what the staleness of each of them `counts`.
/// It is copied in the same way as by `relaxed_job_text`.
int relaxed_series(const char *record, char *text, size_t capacity, size_t *length);

/// Reports the staleness study in a record file's JSON. The result is a JSON object with the `text` that `relaxed staleness`
/// prints, and the `rows` of its table, as under the key `study` of a record. Both are empty if the runs are no study. It
/// is copied in the same way as by `relaxed_job_text`.
int relaxed_study(const char *record, char *text, size_t capacity, size_t *length);

/// Calls `relaxed_reply_gradient` for `request->id`, then `relaxed_next_request`. It saves one call in languages whose
/// calls to C are slow. Unless `returned_at` is null, it gets the nanoseconds of CLOCK_MONOTONIC at the end of the
/// call. They tell Python how long it has then waited for its interpreter's lock.
int relaxed_reply_and_next(relaxed_job job, int32_t rank, double seconds, relaxed_request *request, uint64_t *returned_at);

/// Keeps `x` and `gradient` of a taken request mapped until `relaxed_release`, even after the job is closed. This is for
/// languages whose arrays may outlive the reply. The run still changes the floats, so do not write to them after the
/// reply. Stores 0 in `hold` if the request has no rank: such memory cannot be held.
int relaxed_hold(relaxed_job job, uint64_t id, uint64_t *hold);
int relaxed_release(uint64_t hold);

/// Stores how many processes mpiexec or srun has started: 1 without them. It does not start MPI.
int relaxed_mpi_launched(int64_t *count);

/// Sets the function that prints warnings about long waits for other processes. `report` runs on the waiting thread,
/// and must not call the library. If `report` is NULL, the warnings go to standard error.
int relaxed_mpi_on_stall(void (*report)(const char *line));

#endif
