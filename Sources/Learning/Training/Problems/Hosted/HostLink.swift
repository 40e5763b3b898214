// Carries calls to the optimizers, codecs, schedules and algorithms of a host program, such as Python. Any thread may
// use a link. Only one thread at a time may use an instance.

internal import Platform

/// The connection to one component of the host, such as its codec. It numbers the component's instances, so that the
/// host can keep separate state for each.
final class HostLink: Sendable {
    /// One instance of the component, such as the optimizer of one worker.
    final class Instance: Sendable {
        private let link: HostLink
        private let number: UInt64
        private let asker = RequestQueue.Asker()

        fileprivate init(_ link: HostLink, _ number: UInt64) {
            self.link = link
            self.number = number
        }

        deinit {
            link.instances.withLock { [number] all in
                all.live.remove(number)
                while all.oldest < all.next && !all.live.contains(all.oldest) { all.oldest += 1 }
            }
        }

        /// Sends `call` to the host and waits for the answer. Returns nil if the job is cancelled. Threads that call
        /// this concurrently must each pass an asker of their own, in which they wait for the answer.
        func ask(_ call: HostCall, as callersAsker: RequestQueue.Asker? = nil) -> HostAnswer? {
            var fields = CallFields(call)
            fields.part = link.part
            fields.instance = number
            fields.oldestInstance = link.instances.withLock { $0.oldest }
            return link.queue.ask(fields, serial: link.problem?.serial ?? 0, as: callersAsker ?? asker)
        }
    }

    /// The index of the component among those that the host has registered.
    private let part: Int
    private let queue: RequestQueue
    /// Numbers the runs; nil if the problem is not the host's, and all calls then have the serial number 0.
    private let problem: HostedProblem?
    /// The numbers of the live instances, the lowest of these, and the number for the next instance.
    private let instances = Locked((live: Set<UInt64>(), oldest: UInt64(0), next: UInt64(0)))
    /// The total time of the counted calls, and the part of it that the host's own functions took.
    /// For a codec whose messages add up: their floats, by the length of the vector.
    private let floatsByCount = Locked([Int: Int]())
    private let seconds = Locked((all: 0.0, own: 0.0))

    init(part: Int, queue: RequestQueue, problem: HostedProblem?) {
        self.part = part
        self.queue = queue
        self.problem = problem
    }

    /// Counts a call that took `seconds`, of which the host's function took `own`.
    func count(seconds all: Double, own: Double) {
        seconds.withLock {
            $0.all += all
            $0.own += own
        }
    }

    /// The share of the counted time that was spent outside the host's functions; nil if the host does not say.
    var shareOfCalls: Double? { seconds.withLock { $0.own > 0 ? max(0, 1 - $0.own / $0.all) : nil } }

    func makeInstance() -> Instance {
        let number = instances.withLock { all in
            all.live.insert(all.next)
            all.next += 1
            return all.next - 1
        }
        return Instance(self, number)
    }

    var ownSeconds: Double { seconds.withLock { $0.own } }

    /// `ask` is called unless the answer for vectors of `count` floats is known.
    func summedFloats(for count: Int, ask: () -> Int) -> Int {
        let floats = floatsByCount.withLock { $0[count] } ?? ask()
        floatsByCount.withLock { $0[count] = floats }
        return floats
    }
}
