/// The header of a `Packet`: its kind, its sender and receiver, and a few numbers whose meaning depends on the kind.
struct PacketHeader: BitwiseCopyable {
    enum Kind: UInt8, BitwiseCopyable {
        /// A `ControlMessage` from one coordinator to another.
        case control
        /// The last packet that a process sends. See `hasError`.
        case goodbye
        /// A message from rank `from` to rank `to`.
        case message
        /// Rank `from` has read messages from rank `to`, and returns their `credits`.
        case credit
        /// All ranks of the sending process have arrived at a barrier.
        case barrier
        /// The program of rank `from` has ended.
        case rankEnded
        /// The run has failed. The payload is the reason.
        case failed
        /// The user has asked a process to stop.
        case stop
        /// A rank has begun a pause.
        case pauseBegan
        /// Asks process 0 to count an update: see `Communicator.countUpdate`.
        case countUpdate
        /// Requests to the owner of `window`: see `WindowOwner`.
        case read, borrow, giveBack, update, submit
        /// The reply to request `number` of rank `to`.
        case reply
    }

    // The widest fields come first, so that the header fits into `Packet.headerBytes`.
    /// The length of the payload.
    var byteCount = 0
    /// The step before which the sender stops: see `Communicator.endsBefore`.
    var endsBefore = UInt64.max
    /// For a request to a window: the version that the sender has read or written. For a reply: the window's version.
    var version: UInt64 = 0
    /// For `update`: the owner drops the update if its staleness is at least this.
    var bound = UInt64.max
    /// The sending process.
    var process: Int32 = 0
    /// The run that the packet belongs to, counted from 1.
    var run: UInt32 = 0
    /// The sending and the receiving rank. For `goodbye`, `from` is the process that has failed.
    var from: Int32 = 0
    var to: Int32 = 0
    /// The index of a window, in the order in which the windows were opened.
    var window: Int32 = 0
    /// For `read`: the `WindowParts`. For `borrow`: 1 if the reply must carry a copy. For `submit`: `Submission.kind`.
    var detail: Int32 = 0
    /// The number of a rank's request.
    var number: UInt32 = 0
    var kind: Kind
    /// For a reply: whether the window takes no more updates.
    var isClosed = false
    /// For a reply: whether the request has updated the window. For `giveBack`: whether it carries the vectors.
    var isUpdate = false

    init(_ kind: Kind, from: Int = 0, to: Int = 0) {
        self.kind = kind
        self.from = Int32(from)
        self.to = Int32(to)
    }

    /// The header of the reply to this request.
    var reply: PacketHeader {
        var reply = PacketHeader(.reply, to: Int(from))
        reply.number = number
        return reply
    }
}

// The header must fit into 64 bytes, so the kinds of packets share its fields. These properties name each use.
extension PacketHeader {
    /// For `message`: the number of its `Lane`.
    var lane: UInt32 {
        get { number }
        set { number = newValue }
    }

    /// For `message`: a number that the sender's program has attached.
    var stamp: UInt64 {
        get { version }
        set { version = newValue }
    }

    /// For `message`: the size that counts as traffic, which may differ from the size of the payload.
    var countedBytes: UInt64 {
        get { bound }
        set { bound = newValue }
    }

    /// For `credit`: the credits that the receiver returns. See `FlowControl`.
    var credits: Int32 {
        get { detail }
        set { detail = newValue }
    }

    /// For `barrier`: which barrier it is, counted from 1. For `rankEnded`: the last barrier that the rank reached.
    var barrierNumber: UInt64 {
        get { version }
        set { version = newValue }
    }

    /// For `barrier`: how many ranks of the sending process have arrived.
    var arrivedRanks: Int32 {
        get { detail }
        set { detail = newValue }
    }

    /// For the reply to `barrier`: a rank that will never arrive, or -1 if all ranks have arrived.
    var missingRank: Int32 {
        get { detail }
        set { detail = newValue }
    }

    /// For `pauseBegan`: which pause it is, counted from 1.
    var pauseNumber: UInt64 {
        get { version }
        set { version = newValue }
    }

    /// For `submit`: `Submission.stamp`.
    var submissionStamp: UInt64 {
        get { bound }
        set { bound = newValue }
    }

    /// For the reply to `submit`: `Submission.Outcome.progress`.
    var progress: UInt64 {
        get { bound }
        set { bound = newValue }
    }

    /// For the reply to `update` or `submit`: the request's index among those that are combined into one update.
    var part: Int32 {
        get { detail }
        set { detail = newValue }
    }

    /// For the reply to `update` or `submit`: the window's version after the request. `version` is the one before.
    var versionAfterRequest: UInt64 { version + (isUpdate ? 1 : 0) }

    /// For `goodbye`: whether the process has failed. The payload is then the error message.
    var hasError: Bool {
        get { detail == 1 }
        set { detail = newValue ? 1 : 0 }
    }
}
