// The C interface of RelaxedSGD, for C and C++. Any thread may call any function.
//
// Every function that returns `int` returns a `relaxed_result`, except `relaxed_command`. Texts are UTF-8. Apart from
// `relaxed_lend`, the library keeps no pointer of the caller after a call has returned. It never calls the caller's code.
//
// After a fork, the handles of the parent are invalid in the child. The child can make new ones, unless a job or a call
// was in progress during the fork. In that case every function returns RELAXED_UNAVAILABLE.
#ifndef RELAXED_H
#define RELAXED_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// MARK: Results

enum relaxed_result {
    RELAXED_OK = 0,
    /// No request came, or the job did not end, in the given time. Not an error.
    RELAXED_TIMEOUT = 1,
    /// The job has ended or is cancelled, so no request will come. Not an error.
    RELAXED_ENDED = 2,
    /// An argument, an option or a file is unusable. The command would exit with code 2.
    RELAXED_INVALID = -1,
    /// The work has failed, for example because a file could not be written.
    RELAXED_FAILED = -2,
    RELAXED_CANCELLED = -3,
    /// The handle is closed, was never opened, or belongs to the parent process.
    RELAXED_BAD_HANDLE = -4,
    /// Another thread holds a request of the job.
    RELAXED_BUSY = -5,
    /// The processor lacks AES, x86-64-v3 or Armv8.2-A, or the process was forked while the library was working.
    RELAXED_UNAVAILABLE = -6
};

/// Returns the reason for the calling thread's last negative result, in one line. The text is never null, and is valid
/// until the thread's next call. Options are spelled as on the command line, such as --step-size. Text in double quotes
/// repeats the user's input.
const char *relaxed_last_error(void);

// MARK: The command

/// Runs the command `relaxed` with the arguments of `main`, and returns its exit code. Unlike all other functions, it
/// prints, installs signal handlers and may end the process. Call it once, as the last thing that the process does.
int relaxed_command(int argc, const char *const *argv);

// MARK: Jobs

/// A handle of a job: one command line of train, staleness, predict, report or bench, on its own threads. 0 is
/// never a handle.
typedef uint64_t relaxed_job;

/// A model whose gradients and losses the caller computes. Fields that are 0 or null have their defaults.
typedef struct relaxed_problem {
    /// sizeof(relaxed_problem).
    size_t size;
    /// The name in tables and records. Default: "own model".
    const char *name;
    /// The initial parameters: `parameter_count` finite floats.
    const float *x0;
    int64_t parameter_count;
    /// The number of training rows.
    int64_t row_count;
    /// The number of test rows. Default: none, so there is no RELAXED_TEST request.
    int64_t test_row_count;
    /// `row_count` finite labels, for --partition. Default: none.
    const float *labels;
    /// The number of parameters in each of `layer_count` layers, in the order of x. lars, --layerwise and --overlap use
    /// them. Their sum is `parameter_count`. Default: one layer.
    const int64_t *layer_sizes;
    int64_t layer_count;
    /// The maximum number of rows in one request. A larger minibatch becomes several requests. Default: no limit.
    int64_t max_rows;
    /// The value of --step-size auto, ideally 1/L. Default: short trials find the step size, starting at 0.1.
    double step_size;
} relaxed_problem;

/// Starts a job and returns at once. `words` follow `relaxed` on a command line, such as {"train", "--workers=4"}.
/// `problem` takes the place of DATA; if it is null, the job trains a built-in model. `relaxed_job_wait` reports errors in
/// the words.
int relaxed_job_start(int count, const char *const *words, const relaxed_problem *problem, relaxed_job *job);

/// Waits at most `seconds` for the job to end. A job cannot end while its requests are unanswered. Returns
/// RELAXED_TIMEOUT, or how the job has ended: RELAXED_OK (also if runs have diverged), RELAXED_INVALID, RELAXED_FAILED
/// or RELAXED_CANCELLED.
int relaxed_job_wait(relaxed_job job, double seconds);

/// Asks the job to end, and returns at once. No further request is handed out. Requests that were taken stay valid, and
/// the job ends when they have their replies. A data file that is being read is read to its end first.
int relaxed_job_cancel(relaxed_job job);

/// Cancels the job, waits for its threads and frees it. Requests that the calling thread has taken need no reply. If
/// another thread holds one, this only cancels and returns RELAXED_BUSY: call it again after that reply.
int relaxed_job_close(relaxed_job job);

typedef struct relaxed_progress {
    /// The share of the work that is done, from 0 to 1.
    double fraction;
    /// The loss at the last evaluation; NaN if there is none.
    double loss;
    /// The largest worker count among the job's runs in real time; 0 if all runs are in virtual time. To measure real
    /// staleness, answer the requests of each worker on its own thread. This is known before the first request.
    int64_t threads;
    /// The number of finished runs, whose results can be read. It stays 0 until the job has ended, whether it succeeded
    /// or failed.
    int64_t runs;
} relaxed_progress;

int relaxed_job_progress(relaxed_job job, relaxed_progress *progress);

enum relaxed_text {
    /// The command's standard output so far: the tables.
    RELAXED_OUTPUT = 0,
    /// The command's standard error so far: lines that begin with "note: " or "error: ".
    RELAXED_NOTES = 1,
    /// What is running, such as "1 of 3 runs done, diloco".
    RELAXED_ACTIVITY = 2,
    /// The records of all runs, as --json writes them and report reads them. Empty until the job has ended.
    RELAXED_RECORDS = 3,
    /// The subject of the job's error: an option such as --workers, a file, or "ranks" if the ranks could not continue.
    RELAXED_ERROR_PLACE = 4
};

/// Copies a `relaxed_text` of the job.
///
/// Like `snprintf`, it writes at most `capacity` bytes, including a final 0, and stores the whole text's length without
/// that 0 in `length`. `text` may be null if `capacity` is 0.
int relaxed_job_text(relaxed_job job, int which, char *text, size_t capacity, size_t *length);

/// Copies the record of one run as JSON, in the same way as `relaxed_job_text`. Runs count from 0, in the order of the
/// table.
int relaxed_run_record(relaxed_job job, int64_t run, char *text, size_t capacity, size_t *length);

typedef struct relaxed_run_facts {
    int64_t parameter_count;
    /// The `serial` of the run's requests; 0 for a built-in model.
    uint64_t serial;
} relaxed_run_facts;

int relaxed_run_describe(relaxed_job job, int64_t run, relaxed_run_facts *facts);

/// Copies the parameters of the model that the run has kept. `count` must be its `parameter_count`.
int relaxed_run_parameters(relaxed_job job, int64_t run, float *parameters, int64_t count);

// MARK: Arrays and predictions

/// An array without gaps.
typedef struct relaxed_array {
    /// Dense rows are the array "x". Compressed sparse rows are "data", "indices", "indptr" and "shape", as in SciPy.
    /// Labels are "y". Those of sparse rows count only next to the array "relaxed-labels", which has the bytes of a JSON
    /// object such as {"type": "int64"}.
    const char *name;
    /// NumPy's code of a type of number, such as "<f4" or "<i8".
    const char *type;
    const void *data;
    const int64_t *shape;
    int32_t dimensions;
    int32_t is_column_major;
} relaxed_array;

/// Lets `path` stand for these arrays wherever the library reads a data file, as DATA and in --test. It hides a file of
/// that name. Keep `data` unchanged until `relaxed_take_back`, and call that only when nothing reads the path any more.
int relaxed_lend(const char *path, const relaxed_array *arrays, int count);
int relaxed_take_back(const char *path);

/// A handle of a model that stays loaded. Several threads may predict with it at once.
typedef uint64_t relaxed_model;

/// Loads a model from the bytes of its file.
int relaxed_model_open(const void *bytes, size_t length, relaxed_model *model);
int relaxed_model_close(relaxed_model model);

/// The values of --write.
enum relaxed_form { RELAXED_AS_LABELS = 0, RELAXED_AS_SCORES = 1, RELAXED_AS_PROBABILITIES = 2 };

typedef struct relaxed_predictions {
    /// For the three functions below.
    uint64_t handle;
    int64_t rows;
    int64_t columns;
    /// Whether each value is the index of a class as int64_t, in the order of the scores. The only score of a binary model
    /// is that of class 1. Otherwise the values are doubles.
    int32_t has_classes;
    int32_t note_count;
} relaxed_predictions;

/// Predicts each row at `path`, on the calling thread and on spare cores. `form` is a `relaxed_form`. `words` are options
/// of `relaxed predict` for reading the rows.
int relaxed_predict(relaxed_model model, const char *path, int form, int count, const char *const *words,
                    relaxed_predictions *predictions);

/// Copies the values, row after row. `count` must be rows times columns.
int relaxed_predictions_copy(uint64_t handle, void *values, int64_t count);
/// Copies the notes, a line each, in the same way as `relaxed_job_text`.
int relaxed_predictions_notes(uint64_t handle, char *text, size_t capacity, size_t *length);
int relaxed_predictions_close(uint64_t handle);

// MARK: Requests

enum relaxed_request_kind {
    /// Write the mean gradient over `rows` at x to `gradient`, then call `relaxed_reply_gradient`.
    RELAXED_GRADIENT = 1,
    /// Compute the mean loss over all training rows at x, then call `relaxed_reply_figures`.
    RELAXED_LOSS = 2,
    /// Compute the mean loss over all test rows at x, then call `relaxed_reply_figures`.
    RELAXED_TEST = 3,
    /// Only with `relaxed_additions`: read the arguments with `relaxed_request_call`, then call `relaxed_reply_call`.
    RELAXED_CALL = 4
};

enum {
    /// The rank of requests that belong to no worker's minibatch: losses, and gradients that are only measured.
    RELAXED_NO_RANK = -1,
    /// For `relaxed_next_request`: requests of all ranks, and those without a rank.
    RELAXED_ANY_RANK = -2
};

/// A request from a run to the caller. The run waits for the reply. The pointers lead into the run's own memory and are
/// valid only until the reply. Within a run, the minibatches of a worker usually have the same `x` and `gradient`.
typedef struct relaxed_request {
    uint64_t id;
    /// A `relaxed_request_kind`.
    int32_t kind;
    /// The worker whose minibatch this is, or RELAXED_NO_RANK.
    int32_t rank;
    /// Grows whenever a new run, a trial of --tune, or a repeat or twin of `staleness` begins. Unless the host follows
    /// the runs, all of these come before the last run. The runs of a job never overlap.
    uint64_t serial;
    /// `seed` is the run's seed, and `step` counts the worker's minibatches from 0. Use them to seed random numbers
    /// such as dropout. An algorithm that needs the same minibatch at two points asks twice with the same step. Both
    /// are 0 for RELAXED_NO_RANK.
    uint64_t seed;
    uint64_t step;
    /// `parameter_count` floats.
    const float *x;
    /// For RELAXED_GRADIENT: `row_count` rows, counted from 0, and room for `parameter_count` floats. Otherwise null.
    const int64_t *rows;
    int64_t row_count;
    float *gradient;
} relaxed_request;

/// Takes the oldest request of `rank`, and waits at most `seconds` for one. Returns RELAXED_OK, RELAXED_TIMEOUT or
/// RELAXED_ENDED. After RELAXED_ENDED, `relaxed_job_wait` tells how the job has ended.
int relaxed_next_request(relaxed_job job, int32_t rank, double seconds, relaxed_request *request);

/// Says that the gradient is written. If it is not finite, the run ends with the status "diverged". After
/// `relaxed_job_cancel`, this releases a request of any kind without reading its answer.
int relaxed_reply_gradient(relaxed_job job, uint64_t id);

/// With `lists_gradients`: says which floats of the gradient you have written. Call it once, before the reply. Otherwise
/// all floats count. `ranges` has `count` pairs of a first index and a length. They may overlap.
int relaxed_list_gradient(relaxed_job job, uint64_t id, const int64_t *ranges, int64_t count);

/// Replies with at most 64 named metrics, one of which must be "loss". Tables also show "accuracy" and "auc" (both from
/// 0 to 1) and "r2". Other names appear under `figures` in the record's points. Metrics that are not finite are left
/// out, but a loss that is not finite ends the run as "diverged". If this call fails, the request still needs its
/// reply.
int relaxed_reply_figures(relaxed_job job, uint64_t id, int count, const char *const *names, const double *values);

// MARK: Your own optimizers, codecs, step sizes and algorithms

enum relaxed_part_kind {
    /// For --optimizer and the setting `outer`.
    RELAXED_OPTIMIZER = 1,
    /// For --codec.
    RELAXED_CODEC = 2,
    /// For --step-size.
    RELAXED_SCHEDULE = 3,
    /// For --algorithm. It needs --clock virtual or mpi.
    RELAXED_ALGORITHM = 4
};

/// Where an algorithm keeps the model that is evaluated and saved.
enum relaxed_home {
    /// The mean of the workers' x.
    RELAXED_MEAN = 0,
    /// The x of rank 0, because all workers have the same. The run fails if they differ at an evaluation.
    RELAXED_RANK_ZERO = 1,
    /// The model is the window (shared vector) of a passive server, which runs no program. Each push to the window
    /// counts as one step.
    RELAXED_WINDOW = 2,
    /// The model is the x of a server, which is rank N. Only the server takes steps, one per round. When the server
    /// ends, the workers end too.
    RELAXED_SERVER = 3
};

/// An optimizer, codec, schedule or algorithm that the caller implements. Each kind uses only its own fields.
typedef struct relaxed_part {
    /// A `relaxed_part_kind`.
    int32_t kind;
    /// The name in options and records: letters, digits, - and _. It hides a built-in part of that name.
    const char *name;
    /// For an optimizer: its default step size.
    double step_size;
    /// For an optimizer: whether its steps are independent of the gradient's scale.
    int32_t is_adaptive;
    /// For an optimizer: whether `step_size` is only a guess, from which the pilot searches.
    int32_t wants_pilot;
    /// For an optimizer: the size of its state.
    int64_t state_bytes;
    /// For a codec: whether it is unbiased, and so needs no error feedback.
    int32_t is_unbiased;
    /// For a codec: whether it keeps state, so that each place that encodes needs its own instance.
    int32_t has_memory;
    /// For a codec: the largest error of an element between -1 and 1, or 0 if that is unknown.
    double largest_error;
    /// The next two fields are for an algorithm. `home` is a `relaxed_home`. `settings` has a line `key=default` for
    /// each setting, or is null. Some keys have a fixed meaning: `topology` and `weights` choose a graph, `period` is a
    /// worker's steps per round, and `participants` is the share of workers in a round.
    int32_t home;
    const char *settings;
} relaxed_part;

/// One setting of an algorithm.
typedef struct relaxed_setting {
    const char *key;
    const char *value;
    /// Whether the value is text with any characters. Otherwise it is read as on the command line.
    int32_t is_text;
    /// Whether to treat the value as if the user had typed it after the algorithm's name. Otherwise it is a default.
    int32_t is_given;
} relaxed_setting;

/// Optional details of a `relaxed_part`. Fields that are 0 or null have their defaults.
typedef struct relaxed_part_details {
    /// For a codec: whether each instance first gets the call RELAXED_SHAPES. Its default collective is then
    /// all-gather.
    int32_t takes_shapes;
    /// For a codec: whether its messages are floats, and the sum of two messages stands for the sum of their vectors. A
    /// plain AllReduce then adds them. Their number must depend only on `count`. All ranks get the same random numbers.
    int32_t adds_up;
    /// A text that changes whenever the part's results would change. Runs with different fingerprints are never
    /// averaged as repetitions of one experiment.
    const char *fingerprint;
    /// For an algorithm: its name in tables and records, which several parts may share. Default: `name`.
    const char *shown_name;
    /// For an algorithm: these settings replace `settings` of `relaxed_part`. In RELAXED_START, each setting then ends
    /// with a 0 byte instead of a line break.
    const relaxed_setting *settings;
    int64_t setting_count;
} relaxed_part_details;

/// Optional inputs of a job, besides its problem. Fields that are 0 or null have their defaults.
typedef struct relaxed_additions {
    /// sizeof(relaxed_additions).
    size_t size;
    const relaxed_part *parts;
    int64_t part_count;
    /// For each row of the problem, the client that owns it, counted from 0. With --partition by:client, each client is
    /// a worker.
    const int32_t *owners;
    /// Whether a worker skips the rows at the end of a pass that do not fill a minibatch.
    int32_t drops_last;
    /// Whether each evaluation of the problem is followed by a RELAXED_POINT.
    int32_t reports_points;
    /// One entry for each element of `parts`.
    const relaxed_part_details *details;
    /// For codecs: `shape_count` numbers that describe the row-major tensors in x. Each tensor has its number of
    /// extents, and then the extents. Default: a vector for each layer.
    const int64_t *shapes;
    int64_t shape_count;
    /// The fingerprint of the problem. See `fingerprint` in `relaxed_part_details`.
    const char *fingerprint;
    /// Whether the job also sends RELAXED_PLAN and the calls that follow it in `relaxed_call_kind`.
    int32_t follows_runs;
    /// For a built-in model: a folder that gets a file for `predict` from each run that has not diverged. The file's name
    /// is the run's index in the plan, counted from 0. It is complete before the run's RELAXED_FINISHED.
    const char *model_folder;
    /// Whether the problem's gradients are sparse. Each RELAXED_GRADIENT then comes with a `gradient` of zeros, and you
    /// say with `relaxed_list_gradient` what you have written. A step of hogwild then costs only that. Its `x` is the
    /// shared model itself, which other workers change while you read it.
    int32_t lists_gradients;
} relaxed_additions;

/// Like `relaxed_job_start`, with additional inputs. If such a job is cancelled during a run of your problem, that run
/// becomes the last of the results. Its status is "interrupted", and its last point has no loss.
int relaxed_job_start_with(int count, const char *const *words, const relaxed_problem *problem,
                           const relaxed_additions *additions, relaxed_job *job);

enum relaxed_call_kind {
    /// Make an optimizer step on `values`, which are the `count` parameters from `first` on. The step size is
    /// `step_size`, and the gradient is `factor` times `gradient`. Reset the optimizer's state if `number` has changed.
    /// The ranges that one instance gets are equal or disjoint.
    RELAXED_STEP = 0,
    /// Encode the `count` `values` to at most `length` `bytes`, and answer with the message's `length`. `seed`, `rank`
    /// and `number` determine random numbers. Do not change `values`.
    RELAXED_ENCODE = 1,
    /// Decode the `length` `bytes` to `count` `values`. With `adds_up`, `seed` and `number` are those of the encoding.
    /// A benchmark times both calls from taking them to the answer, unless that has your own seconds as `real`.
    RELAXED_DECODE = 2,
    /// Write the step sizes of `count` steps to `values`, starting at step `first`. Steps are counted as for --steps.
    RELAXED_STEP_SIZES = 3,
    /// Start the program of `rank`, and answer with its first operation. `values` and `gradient` are the rank's x and
    /// gradient for the whole run. `number` is N, `first` is the rank's number
    /// of rows, and `factor` is N times its share of all rows. `bytes` has a line `key=value` for each setting.
    RELAXED_START = 4,
    /// Take the result of the rank's operation, and answer with its next one. A run can end without resuming a rank.
    /// `first` is the task: 0 for the program itself, otherwise a result of RELAXED_START_TASK.
    RELAXED_RESUME = 5,
    /// An evaluation has finished. `bytes` is JSON with `run`, `algorithm` and `point`. The evaluated model is the x of
    /// the first RELAXED_LOSS or RELAXED_TEST since the run's previous point. Answer with `number` 1 to end the run.
    RELAXED_POINT = 6,
    /// `bytes` is JSON with the shapes of the tensors in the vectors of this instance of a codec, such as [[8, 3], [8]].
    /// A chunk of a model is one vector.
    RELAXED_SHAPES = 7,
    /// Sent before the first run. `bytes` is a JSON list with each run's `identity`, `series`, `isTuned` and
    /// `measuresCompute`. If a study cannot keep its budget, the first run has a warning in `overrun`. You may answer
    /// with JSON through `relaxed_reply_text`: `records` has a finished record or null for each run, and `skipped` has
    /// the indices of runs to leave out. The job executes the remaining runs.
    RELAXED_PLAN = 8,
    /// Run `number` of the plan has ended. `bytes` is its record, and `values` are the parameters that it has kept.
    /// Answer with `number` 1 to free the job's copy of them. The run then reports 0 parameters.
    RELAXED_FINISHED = 9,
    /// A run or trial of your problem begins with `seed`. `first` is 1 if each worker is a client. `number` is 1 if all
    /// workers make the same steps, 2 if they are clients of a server, and otherwise 0. Answer with `number` 1 to get
    /// RELAXED_ROUND.
    RELAXED_BEGIN = 10,
    /// Worker `rank` of a built-in algorithm begins local steps from the common model. `number` increases whenever that
    /// model is updated.
    RELAXED_ROUND = 11,
    /// Write the labels of the `count` rows to `values`, and answer with `number` 1. If the rows have no labels, answer
    /// with `number` 0.
    RELAXED_LABELS = 12,
    /// With --clock mpi, before an evaluation: `relaxed_reply_content` may describe the state of this process's worker.
    RELAXED_EXPORT_STATE = 13,
    /// Sent in process 0. `bytes` is the state that another process has given for RELAXED_EXPORT_STATE.
    RELAXED_IMPORT_STATE = 14,
    /// Sent in the process that owns a window, when a push by `rank` has arrived. `bytes` is the content of the push:
    /// apply it to the window, `values`. `number` is the staleness tau, and `step_size` is set. This call does not need
    /// `follows_runs`.
    RELAXED_APPLY = 15
};

/// The arguments of a RELAXED_CALL. The pointers are valid until the reply.
typedef struct relaxed_call {
    /// A `relaxed_call_kind`, and the index in `parts`.
    int32_t kind;
    int32_t part;
    /// Identifies an instance of the part. There is one instance for each optimizer of a run, each user of a codec and
    /// each run of an algorithm. Instances below `oldest_instance` are never called again.
    uint64_t instance;
    uint64_t oldest_instance;
    int64_t rank;
    float *values;
    float *gradient;
    int64_t count;
    void *bytes;
    int64_t length;
    int64_t first;
    int64_t number;
    uint64_t seed;
    double step_size;
    double factor;
    /// For an algorithm: the time on the rank's clock.
    double seconds;
} relaxed_call;

/// What a rank does next. Arguments are fields of `relaxed_answer`, and results are fields of the next `relaxed_call`.
enum relaxed_operation {
    /// The program has ended. Answers of optimizers, codecs and schedules also use this value.
    RELAXED_RETURN = 0,
    /// Begins a step. Results: its `number`, or -1 at the end of the run, and its `step_size`.
    RELAXED_NEXT_STEP = 1,
    /// Computes the gradient of the rank's next minibatch at x, which takes the time of --compute.
    RELAXED_COMPUTE_GRADIENT = 2,
    /// Moves x along the gradient with the run's optimizer, by the step size `real`.
    RELAXED_DESCEND = 3,
    /// Lets `real` seconds pass, times the rank's slowdown.
    RELAXED_COMPUTE = 4,
    /// Sums `values` over all workers. Result: `values`.
    RELAXED_SUM = 5,
    /// Averages `values` with the neighbours in the graph's next round. Result: `values`.
    RELAXED_MIX = 6,
    /// Describes the graph's next round. Result: `values` has the ranks to send to, then the ranks to receive from,
    /// then the weights of the received models. `number` is the count of ranks to send to. `bytes` has the same ranks
    /// as int64_t.
    RELAXED_NEIGHBOURS = 7,
    RELAXED_BARRIER = 8,
    /// Sends a message of `length` bytes to rank `number`. The library only models the transfer, and carries no content
    /// unless you use `relaxed_reply_content`. Result: `number` is -1 if an injected fault loses the message. A push
    /// reports a loss in the same way.
    RELAXED_SEND = 9,
    /// Waits for a message of rank `number`, or of any rank if that is -1. Result: the sender as `number`.
    RELAXED_RECEIVE = 10,
    /// Receives a message of rank `number` without waiting. Result: `number` is -1 if no message has arrived.
    RELAXED_TRY_RECEIVE = 11,
    /// Copies the window to x. Result: the window's updates so far as `number`.
    RELAXED_PULL = 12,
    /// Moves the window along the gradient `values` with the run's optimizer. Result: tau as `number`.
    RELAXED_PUSH = 13,
    /// Pushes an update of `length` bytes that you apply yourself. When the push arrives, you get an extra
    /// RELAXED_RESUME with the window as `values`, the staleness tau as `number`, and `step_size`. Change the window
    /// and answer, or discard the push with RELAXED_DROP. Result: tau as `number`.
    RELAXED_PUSH_OWN = 14,
    /// Result: the ranks that `participants` draws for the current step, as `values`, and in `bytes` as int64_t.
    RELAXED_DRAW_CLIENTS = 15,
    /// Records `number` as the staleness of an update. On a server, the staleness is attributed to the sender of the
    /// latest message. A window needs no such call, because it measures staleness itself.
    RELAXED_RECORD_STALENESS = 16,
    /// Like RELAXED_RECEIVE, but waits only until the time `real`. Result: `number` is -1 if no message arrived.
    RELAXED_RECEIVE_UNTIL = 17,
    /// Starts a task, which communicates concurrently with the rank's program. Result: the task's `number`, counted
    /// from 1. The task gets RELAXED_RESUME calls until it returns. It exchanges messages only with the same task of
    /// other ranks.
    RELAXED_START_TASK = 18,
    /// Waits for the end of task `number`.
    RELAXED_AWAIT_TASK = 19,
    /// Ends this worker's part in the run. It is not resumed.
    RELAXED_LEAVE = 20,
    /// Result: the number of each worker's rows, in `bytes` as int64_t.
    RELAXED_WORKER_ROWS = 21,
    /// Like RELAXED_COMPUTE_GRADIENT, but reuses the rank's latest minibatch. Its rows and its time count again.
    RELAXED_REPEAT_GRADIENT = 22,
    /// Discards an arrived RELAXED_PUSH_OWN. The push then counts as no update, has no tau, and has the result -1.
    RELAXED_DROP = 23,
    /// Add this to an operation whose messages do not grow with --as-parameters.
    RELAXED_FIXED_SIZE = 256,
    /// A flag to add to every operation until the program has used a step size. If no program ever uses one, the run
    /// notes that --step-size had no effect.
    RELAXED_WITHOUT_STEP_SIZE = 512
};

typedef struct relaxed_answer {
    /// A `relaxed_operation`.
    int32_t operation;
    int64_t number;
    int64_t length;
    /// Finite, and at least 0.
    double real;
    /// `count` floats, which the reply copies.
    const float *values;
    int64_t count;
} relaxed_answer;

int relaxed_request_call(relaxed_job job, uint64_t id, relaxed_call *call);
int relaxed_reply_call(relaxed_job job, uint64_t id, const relaxed_answer *answer);
int relaxed_reply_text(relaxed_job job, uint64_t id, const char *text);
/// Like `relaxed_reply_call`, but also passes the content of a message, in any encoding. The receiver gets the content as
/// `bytes`. The traffic is still counted from the answer's `length`. For RELAXED_PUSH_OWN, RELAXED_APPLY replaces the
/// extra RELAXED_RESUME. Use this function for all messages of a run, or for none.
int relaxed_reply_content(relaxed_job job, uint64_t id, const relaxed_answer *answer, const void *bytes, size_t length);

// MARK: MPI

/// Loads MPI, starts it unless it is running, and stores this process's number and the number of processes. Later calls
/// only store these numbers.
///
/// Jobs can then use --clock mpi. All processes must run the same job, one job at a time. Each process runs one rank,
/// and process 0 has the results.
int relaxed_mpi_start(int64_t *process, int64_t *count);
/// Copies `length` bytes from process `root` to all others. All processes call it, between jobs.
int relaxed_mpi_broadcast(int64_t root, void *bytes, size_t length);
/// If `code` is 0, waits for all processes, and ends MPI if `relaxed_mpi_start` has started it. Any other `code` ends
/// all processes at once with that exit code. Use a nonzero code if a job fails, because the other processes may be
/// waiting for this one.
int relaxed_mpi_end(int code);

// MARK: Codecs

/// A handle of a codec, with its workspace for the latest shape. Concurrent calls with one handle are serialized.
typedef uint64_t relaxed_codec;

/// Opens a codec of `relaxed codecs`, such as "eden:bits=2". With `has_feedback`, each encoding adds what the earlier ones
/// have lost (error feedback), and all arrays must have the same shape until `relaxed_codec_reset`.
int relaxed_codec_open(const char *name, int has_feedback, relaxed_codec *codec);
int relaxed_codec_close(relaxed_codec codec);

/// The maximum number of dimensions of an array.
enum { RELAXED_MAX_DIMENSIONS = 64 };

/// Stores the `capacity` that `relaxed_encode` needs for an array of this shape.
int relaxed_encoded_bound(relaxed_codec codec, const int64_t *shape, int dimensions, size_t *capacity);

/// Encodes a row-major array of finite floats to a container, as `relaxed codecs --encode-file` writes it, and stores its
/// `length`. `seed` and `step` determine the random numbers: use a new step for each array. Error feedback rescales its
/// residual when `step_size` changes; pass 1 if it never does. If the codec refuses the values, the residual becomes 0.
/// `values` and `bytes` must not overlap.
int relaxed_encode(relaxed_codec codec, const float *values, const int64_t *shape, int dimensions, uint64_t seed,
                   uint64_t step, double step_size, void *bytes, size_t capacity, size_t *length);

/// Stores the shape of the array in a container. `shape` has room for RELAXED_MAX_DIMENSIONS extents. For speed, this
/// usually skips the checksum. It verifies the checksum only if the container claims more than 256 floats for each of
/// its bytes.
int relaxed_encoded_shape(const void *bytes, size_t length, int64_t *shape, int *dimensions);

/// Checks a container of one array and decodes it to exactly `count` floats. The container names its own codec, so any
/// handle can decode it; the handle only keeps the workspace. `bytes` and `values` must not overlap.
int relaxed_decode(relaxed_codec codec, const void *bytes, size_t length, float *values, int64_t count);

/// Copies the residual of error feedback. `count` is the number of floats in the encoded arrays.
int relaxed_codec_residual(relaxed_codec codec, float *residual, int64_t count);

/// Forgets the residual, the shape and all else that the codec has kept from earlier arrays.
int relaxed_codec_reset(relaxed_codec codec);

#ifdef __cplusplus
}
#endif

#endif
