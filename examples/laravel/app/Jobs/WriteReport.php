<?php

namespace App\Jobs;

use DateTimeInterface;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Support\Facades\DB;

class WriteReport implements ShouldQueue
{
    use Queueable;

    public function __construct(private DateTimeInterface $due)
    {
    }

    public function handle(): void
    {
        DB::table('reports')->insert(['due_at' => $this->due, 'orders' => DB::table('orders')->count()]);
    }
}
